// What a user can do, as plain requests: the same value is sent, and shown as a curl command.

import { link } from './model.js';
import { ask, server, token } from './rest.js';

/** `says` is shown when it is done; `step` has the verb that does the same in a scenario (`session/`). */
const json = (method, path, body, says, step) => ({ method, path, body, says, step });

/** An action for which the right to deploy a stack is enough: `owner` names it, or one of its services. */
const own = (owner, action) => ({ ...action, ...owner });

/** An action that replaces replicas: `succeeded` is shown once the server says so. */
const followed = (succeeded, action) => ({ ...action, succeeded });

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
  return {
    deploy(name, image, replicas) {
      const spec = image ? { image, replicas } : { replicas };
      return json('PUT', `${service(name)}?version=0`, spec, `${name} deployed`, { update: name });
    },
    scale: (name, replicas) =>
      json('PATCH', service(name), { replicas }, `${name} scaled to ${replicas}`, { scale: name }),
    remove: (name) =>
      own({ service: name }, json('DELETE', service(name), undefined, `${name} removed`, { delete: name })),
    change: (name, patch) =>
      followed(
        `${name} was updated`,
        json('PATCH', service(name), patch, `${name} is being updated`, { update: name }),
      ),
    pull: (name) =>
      followed(
        `${name} has the newest image`,
        json('PATCH', `${service(name)}?pull=true`, {}, `Checking for a newer image of ${name}`),
      ),
    restartReplica: (name, slot) =>
      followed(
        `${name}.${slot} was restarted`,
        own(
          { service: name },
          json('POST', `${service(name)}/restart`, { slot }, `${name}.${slot} is being restarted`),
        ),
      ),
    restart: (name) =>
      followed(
        `${name} was restarted`,
        own(
          { service: name },
          json('POST', `${service(name)}/restart`, undefined, `${name} is being restarted`, { restart_service: name }),
        ),
      ),
    stop: (name) =>
      own(
        { service: name },
        json('POST', `${service(name)}/stop`, undefined, `${name} is being stopped`, { stop_service: name }),
      ),
    start: (name) =>
      own(
        { service: name },
        json('POST', `${service(name)}/start`, undefined, `${name} is being started`, { start_service: name }),
      ),
    runNow: (name) =>
      own(
        { service: name },
        json('POST', `${service(name)}/run`, undefined, `A run of ${name} has started`, { run_now: name }),
      ),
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
    pause: (name) =>
      own(
        { service: name },
        json('POST', `${service(name)}/pause`, undefined, `The update of ${name} is paused`, { pause_update: name }),
      ),
    resume: (name) =>
      own(
        { service: name },
        json('POST', `${service(name)}/resume`, undefined, `The update of ${name} continues`, { resume_update: name }),
      ),
    deployStack: (name, sent, version) =>
      own(
        { stack: name },
        json(
          'PUT',
          at(`/stacks/${encodeURIComponent(name)}?version=${version}&keep_stopped=true`),
          sent,
          `Stack ${name} deployed`,
          { deploy: name },
        ),
      ),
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
    removeStack: (name) =>
      own(
        { stack: name },
        json('DELETE', at(`/stacks/${encodeURIComponent(name)}`), undefined, `Stack ${name} removed`, {
          undeploy: name,
        }),
      ),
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
export const setTime = (order) =>
  json(
    'PATCH',
    '/clock',
    order,
    'speed' in order
      ? (order.speed ? `time passes at ${order.speed}×` : 'time is paused')
      : order.step
      ? 'went to the next event'
      : 'went back in time; later events were discarded',
  );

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
