// What a user can do, as plain requests: the same value is sent, and shown as a curl command.

import { link } from './model.js';
import { ask, server, token } from './rest.js';

/** `says` is shown when it is done; `step` has the verb that does the same in a scenario (`session/`). */
const json = (method, path, body, says, step) => ({ method, path, body, says, step });

/** An action for which the right to deploy a stack is enough: `owner` names it, or one of its services. */
const own = (owner, action) => ({ ...action, ...owner });

/** An action that replaces replicas: `succeeded` is shown once the server says so. */
const followed = (succeeded, action) => ({ ...action, succeeded });

/** An action that the server refuses if the service has another version than the one that the page has shown. */
const versioned = (name, action) => ({ ...action, versionOf: name });

/** An action with a number of replicas, which a field may lack. */
const counted = (replicas, action) =>
  Number.isInteger(replicas) && replicas >= 0 ? action : { ...action, refusal: 'Enter the number of replicas.' };

/** All actions on one cluster. */
export const actionsOn = (cluster) => {
  const at = (path) => `/clusters/${cluster}${path}`;
  const service = (name) => at(`/services/${encodeURIComponent(name)}`);
  const volume = (name) => at(`/volumes/${encodeURIComponent(name)}`);
  const links = (pairs, connected, says, step) => {
    const body = {};
    for (const [from, to] of pairs) (body[from] ??= {})[to] = connected;
    return json('PUT', at('/connections'), body, says, step);
  };
  /** A verb for which the right to deploy the service's stack is enough. */
  const verb = (name, word, says, step, body) =>
    versioned(name, own({ service: name }, json('POST', `${service(name)}/${word}`, body, says, step)));
  const patch = (name, fields, says, step) => versioned(name, json('PATCH', service(name), fields, says, step));
  return {
    deploy(name, image, replicas) {
      const spec = image ? { image, replicas } : { replicas };
      const put = json('PUT', `${service(name)}?version=0`, spec, `${name} is being deployed`, { update: name });
      return counted(replicas, followed(`${name} deployed`, put));
    },
    scale(name, replicas) {
      const request = patch(name, { replicas }, `${name} is being scaled to ${replicas}`, { scale: name });
      return counted(replicas, followed(`${name} scaled to ${replicas}`, request));
    },
    remove: (name) =>
      versioned(
        name,
        own({ service: name }, json('DELETE', service(name), undefined, `${name} removed`, { delete: name })),
      ),
    change: (name, fields) =>
      followed(`${name} was updated`, patch(name, fields, `${name} is being updated`, { update: name })),
    pull: (name) =>
      followed(
        `${name} has the newest image`,
        versioned(name, json('PATCH', `${service(name)}?pull=true`, {}, `Checking for a newer image of ${name}`)),
      ),
    restartReplica: (name, slot) =>
      followed(
        `${name}.${slot} was restarted`,
        verb(name, 'restart', `${name}.${slot} is being restarted`, undefined, { slot }),
      ),
    restart: (name) =>
      followed(`${name} was restarted`, verb(name, 'restart', `${name} is being restarted`, { restart_service: name })),
    stop: (name) => verb(name, 'stop', `${name} is being stopped`, { stop_service: name }),
    start: (name) => verb(name, 'start', `${name} is being started`, { start_service: name }),
    runNow: (name) => verb(name, 'run', `A run of ${name} has started`, { run_now: name }),
    rollBack: (name, version, body) =>
      followed(
        `${name} was rolled back`,
        json('POST', `${service(name)}/rollback?version=${version}`, body, `${name} is being rolled back`, {
          rollback: name,
        }),
      ),
    upgradeDatabase: (name, image) =>
      json('POST', `${service(name)}/upgrade`, { image }, `${name} is being upgraded to ${image}`),
    switchover: (name, node, host) =>
      json('POST', `${service(name)}/switchover`, { node }, `The primary of ${name} is moving to ${host}`),
    rebuildStandby: (name, node, host) =>
      json('POST', `${service(name)}/rebuild`, { node }, `The standby of ${name} on ${host} is being rebuilt`),
    pause: (name) => verb(name, 'pause', `The update of ${name} is paused`, { pause_update: name }),
    resume: (name) => verb(name, 'resume', `The update of ${name} continues`, { resume_update: name }),
    deployStack(name, sent, version) {
      const path = at(`/stacks/${encodeURIComponent(name)}?version=${version}&keep_stopped=true`);
      const put = json('PUT', path, sent, `Stack ${name} is being deployed`, { deploy: name });
      return followed(`Stack ${name} deployed`, own({ stack: name }, put));
    },
    rollBackStack: (name, version, body) =>
      followed(
        `Stack ${name} rolled back`,
        own(
          { stack: name },
          json(
            'POST',
            at(`/stacks/${encodeURIComponent(name)}/rollback?version=${version}`),
            body,
            `Stack ${name} is being rolled back`,
            { rollback_stack: name },
          ),
        ),
      ),
    removeStack(name, version) {
      const path = at(`/stacks/${encodeURIComponent(name)}?version=${version}`);
      return own({ stack: name }, json('DELETE', path, undefined, `Stack ${name} removed`, { undeploy: name }));
    },
    addNode: () => json('POST', at('/nodes'), {}, 'A node was added', { add: null }),
    removeNode: (node) => json('DELETE', at(`/nodes/${node}`), undefined, `${node} was removed`, { remove: node }),
    labels: (node, host, labels, label) =>
      json('PATCH', at(`/nodes/${node}`), { labels }, `${host} has the label ${label}`, { label: { [node]: labels } }),
    useVolume: (name, node, host, acceptsLoss) =>
      json(
        'POST',
        volume(name),
        { node, ...(acceptsLoss && { accept_loss: true }) },
        `${name} continues with the data on ${host}`,
        { use_volume: { volume: name, node } },
      ),
    backUp: (name) =>
      json('POST', `${volume(name)}/backups`, undefined, `${name} is being backed up`, { backup: name }),
    restoreVolume: (name, snapshot, node, acceptsLoss) =>
      json(
        'POST',
        `${volume(name)}/restore`,
        { snapshot, node, ...(acceptsLoss && { accept_loss: true }) },
        `${name} is being restored`,
        { restore_volume: { volume: name, on: node, accept_loss: Boolean(acceptsLoss) } },
      ),
    cancelJob: (name, job) =>
      json('DELETE', `${volume(name)}/job`, undefined, `The ${job} of ${name} is being cancelled`),
    moveVolume: (name, node, host) =>
      json('POST', `${volume(name)}/move`, { node }, `${name} is being moved to ${host}`),
    cancelMove: (name) => json('DELETE', `${volume(name)}/move`, undefined, `${name} stays where it is`),
    drainHost: (node, host, movesVolumes) =>
      json(
        'PATCH',
        at(`/nodes/${node}`),
        { availability: 'drain', ...(movesVolumes && { drain: { move_volumes: true } }) },
        `${host} is being drained`,
        { drain: movesVolumes ? { of: node, move_volumes: true } : node },
      ),
    activateHost: (node, host) =>
      json('PATCH', at(`/nodes/${node}`), { availability: 'active' }, `${host} accepts replicas again`, {
        activate: node,
      }),
    availability: (node, to) =>
      json(
        'PATCH',
        at(`/nodes/${node}`),
        { availability: to },
        to === 'drain' ? `${node} is being drained` : `${node} accepts replicas again`,
        { [to === 'drain' ? 'drain' : 'activate']: node },
      ),
    lead: (node) => json('POST', at('/transfer'), { target: node }, `${node} leads`, { transfer: node }),
    toggle(model, a, b) {
      const isCut = model.cuts.has(link(a, b)) || model.cuts.has(link(b, a));
      return links([[a, b], [b, a]], isCut ? 1 : 0, `${a} ↔ ${b} ${isCut ? 'restored' : 'cut'}`, {
        [isCut ? 'restore' : 'cut']: [a, b],
      });
    },
    isolate: (node) => links([[node, '*'], ['*', node]], 0, `${node} isolated`, { isolate: [node] }),
    reconnect: (node) => links([[node, '*'], ['*', node]], 1, `${node} reconnected`, { restore: [node] }),
    restore: () => links([['*', '*']], 1, 'all links restored', { heal: [] }),
  };
};

/** Whether an action cuts links. */
export const isFault = ({ path, body }) =>
  path.endsWith('/connections') && Object.values(body).some((row) => Object.values(row).includes(0));

/** Simulated time, of servers that have it. */
export function setTime(order) {
  let says = order.step ? 'went to the next event' : 'went back in time; later events were discarded';
  if ('speed' in order) says = order.speed ? `time passes at ${order.speed}×` : 'time is paused';
  return { ...json('PATCH', '/clock', order, says), isOfTime: true };
}

/** The action for the version that its service has in `model`. */
export function basedOn(model, action) {
  const version = model.services.get(action.versionOf)?.version;
  if (!version) return action;
  const separator = action.path.includes('?') ? '&' : '?';
  return { ...action, versionOf: null, path: `${action.path}${separator}version=${version}` };
}

const quote = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/** A Compose file is too long for a command, which names it instead, and takes its variables from the environment. */
export function curl({ method, path, body }) {
  const variables = Object.keys(body?.variables ?? {}), isFile = body?.document != null;
  const type = isFile && !variables.length ? 'application/yaml' : 'application/json';
  const read = variables.length > 0 &&
    `jq -Rs '{document: ., variables: {${variables.map((name) => `${name}: env.${name}`).join(', ')}}}' compose.yaml |`;
  return [
    read,
    'curl',
    `-X ${method}`,
    token.get() && '-H "Authorization: Bearer $TOKEN"',
    body && `-H 'Content-Type: ${type}'`,
    quote(server + path),
    isFile ? `--data-binary @${read ? '-' : 'compose.yaml'}` : body && `-d ${quote(JSON.stringify(body))}`,
  ].filter(Boolean).join(' ');
}

export const send = ({ method, path, body }) => ask(path, { method, body });
