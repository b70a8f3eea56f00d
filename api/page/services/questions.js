// Questions before what a second click cannot undo: each says what happens, and what is lost.

import { curl } from '../base/actions.js';
import { h } from '../base/draw.js';
import { ask } from '../base/rest.js';
import { lineOf, words } from '../base/shell.js';
import { allServices } from './specs.js';
import { serviceRollback, stackRollback } from './rollbacks.js';
import { difference } from './versions.js';
import { number, plural } from '../base/words.js';

const list = (names) => new Intl.ListFormat('en').format(names);
const is = (names) => (names.length === 1 ? 'is' : 'are');

/** A sentence about the other services that depend on these, if there are any. */
function dependents(names, services) {
  const needs = ({ spec }) => Object.keys(spec.depends_on ?? {}).some((name) => names.includes(name));
  const others = [...services.values()].filter((service) => !names.includes(service.name) && needs(service)).map((
    { name },
  ) => name);
  return others.length > 0 &&
    `${list(others)} ${others.length > 1 ? 'depend' : 'depends'} on ${names.length > 1 ? 'these services' : 'it'}.`;
}

/** What removing these services means for others, and for their data. */
function lost(names, services) {
  const own = names.map((name) => services.get(name) ?? {}), data = own.flatMap((service) => service.data ?? []);
  const ports = own.flatMap(({ spec }) => spec?.ports ?? []).map(({ published }) => published).filter(Boolean).map(
    String,
  );
  const kept = [...new Set(data.filter(({ kind }) => kind === 'volume').map(({ source }) => source))];
  const deleted = [
    ...new Set(data.filter(({ source }) => !source).map(({ target }) => target || 'the volumes of its image')),
  ];
  return [
    deleted.length > 0 && `The data in ${list(deleted)} is deleted after seven days.`,
    kept.length > 0 && `The ${kept.length > 1 ? 'volumes' : 'volume'} ${list(kept)} ${is(kept)} kept.`,
    ports.length > 0 && `The published ${ports.length > 1 ? 'ports' : 'port'} ${list(ports)} ${is(ports)} closed.`,
    dependents(names, services),
    'For seven days, a rollback can undo this.',
  ];
}

/** How the replicas of a service are replaced. */
function replacing({ spec: { update = {} } = {}, replacement = {} }, wanted) {
  if (wanted > 1) {
    return `Its ${number(wanted)} replicas are replaced ${
      update.parallelism > 1 ? `${update.parallelism} at a time` : 'one after the other'
    }.`;
  }
  if (replacement.order === 'start-first') return 'A new replica starts before the old one stops.';
  return `Its only replica stops before the new one starts${
    replacement.why_stops_first ? `, because ${replacement.why_stops_first}` : ''
  }.`;
}

/** Turns a function that makes a question into one that opens it. It can ask the server first, so that what it names is true. */
export const opener = (app) => (make) => async (...given) => {
  try {
    app.set({ question: await make(...given) });
  } catch (error) {
    app.set({ isBad: true, said: error.message });
  }
};

/** For each question a function that opens it. The answer becomes a request. */
export function questionsFor(app) {
  const { actions, cluster } = app;
  const wantedOf = (name) => app.now.services.get(name)?.wanted ?? 0;
  const service = (name) => ask(`/clusters/${cluster}/services/${encodeURIComponent(name)}`);
  const opens = opener(app), hostOf = (node) => app.hosts.ofNode(node);
  const scalingDangers = async (name, replicas) => {
    if (replicas < 2 || !(await service(name).catch(() => null))?.spec.volumes?.length) return []; // without a leader, the request itself says so
    const { dangers = [] } = await ask(`/clusters/${cluster}/plan`, {
      method: 'POST',
      body: { service: { name, patch: { replicas } } },
    });
    return dangers.map(({ sentence }) => sentence);
  };
  const hostField = (nodes, value = nodes[0]) => ({
    label: app.isSimulated ? 'Node' : 'Host',
    options: nodes.map((node) => [node, hostOf(node)]),
    value,
  });
  return {
    remove: opens(async (name) => {
      const services = await allServices(cluster),
        { stack } = app.now.services.get(name) ?? {},
        wanted = wantedOf(name);
      const lines = [...lost([name], services), stack && `The next deployment of stack ${stack} creates it again.`];
      const title = `Remove ${name}${wanted ? ` with ${plural(wanted, 'replica')}` : ''}?`;
      return {
        title,
        lines,
        confirm: `Remove ${name}`,
        isDanger: true,
        requests: [actions.remove(name)],
        leads: 'services',
      };
    }),
    removeStack: opens(async (stack) => {
      const services = await allServices(cluster),
        names = [...app.now.services.values()].filter((one) => one.stack === stack).map(({ name }) => name);
      const replicas = names.reduce((sum, name) => sum + wantedOf(name), 0);
      return {
        title: `Remove stack ${stack} with ${plural(names.length, 'service')} and ${plural(replicas, 'replica')}?`,
        lines: [`${list(names)} will stop.`, ...lost(names, services)],
        confirm: `Remove ${stack}`,
        isDanger: true,
        requests: [actions.removeStack(stack)],
        leads: 'services',
      };
    }),
    rollBackStack: opens((stack, release) => stackRollback(app, stack, release)),
    rollBack: opens((name) => serviceRollback(app, name)),
    /** Only asks if the server finds a danger. */
    scale: opens(async (name, replicas) => {
      const request = actions.scale(name, replicas), lines = await scalingDangers(name, replicas);
      if (lines.length) {
        return {
          title: `Scale ${name} to ${plural(replicas, 'replica')}?`,
          lines,
          confirm: 'Scale anyway',
          isDanger: true,
          requests: [request],
        };
      }
      app.run(request);
      return null;
    }),
    restart: opens(async (names) => {
      const services = await allServices(cluster);
      const lines = names.map((name) =>
        `${names.length > 1 ? `${name}: ` : ''}${replacing(services.get(name) ?? {}, wantedOf(name))}`
      );
      return { title: `Restart ${list(names)}?`, lines, confirm: 'Restart', requests: names.map(actions.restart) };
    }),
    replaceRun: opens(async (name) => (
      {
        title: `Replace the run of ${name}?`,
        lines: ['The run that is in progress stops, and a new one starts.'],
        confirm: 'Replace',
        requests: [actions.restart(name)],
      }
    )),
    restartReplica: opens(async (name, slot) => (
      {
        title: `Restart ${name}.${slot}?`,
        lines: ['This replica stops, and a new one takes its place.'],
        confirm: 'Restart',
        requests: [actions.restartReplica(name, slot)],
      }
    )),
    stop: opens(async (name) => {
      const services = await allServices(cluster), { mode, domains = [] } = services.get(name) ?? {};
      const lines = [
        `${
          mode === 'cron' ? 'It does not run' : 'Its replicas stay stopped'
        } until you start or deploy it again. Its settings and volumes are kept.`,
        domains.length > 0 &&
        `Visitors of ${list(domains.map(({ url }) => url.replace('https://', '')))} get an error meanwhile.`,
        dependents([name], services),
      ];
      return { title: `Stop ${name}?`, lines, confirm: `Stop ${name}`, isDanger: true, requests: [actions.stop(name)] };
    }),
    switchover: opens((name, nodes) => ({
      title: `Change the primary of ${name}?`,
      lines: ['No commit is lost. Clients have to reconnect.'],
      fields: [hostField(nodes)],
      confirm: 'Change the primary',
      requestsFor: (node) => [actions.switchover(name, node, hostOf(node))],
    })),
    upgradeDatabase: opens((name) => ({
      title: `Upgrade ${name} to a new major version?`,
      lines: ['Clients cannot connect while its data is copied to a new volume. The old volume is kept.'],
      fields: [{ label: 'Image', value: '' }],
      confirm: 'Upgrade',
      requestsFor: (image) => [actions.upgradeDatabase(name, image)],
    })),
    rebuildStandby: opens((name, nodes) => ({
      title: `Rebuild a standby of ${name}?`,
      lines: [
        'It deletes its data, and copies the primary. Until then, another failure would stop the database.',
        'Clients have to reconnect once.',
      ],
      fields: [hostField(nodes)],
      confirm: 'Delete and copy',
      isDanger: true,
      requestsFor: (node) => [actions.rebuildStandby(name, node, hostOf(node))],
    })),
    label: opens(async (label) => {
      const [name, value] = label.split('='), all = [...app.now.nodes.values()].filter(({ labels }) => labels); // a request replaces all labels of a node
      const requestsFor = (
        node,
      ) => [actions.labels(node, hostOf(node), { ...app.now.nodes.get(node).labels, [name]: value }, label)];
      return {
        title: `Where should the label ${label} be added?`,
        lines: ['The waiting replicas can then run there.'],
        fields: [hostField(all.map((one) => one.name))],
        confirm: 'Add the label',
        requestsFor,
      };
    }),
    useVolume: opens(async (volume, node) => {
      const path = `/clusters/${cluster}/volumes/${encodeURIComponent(volume)}`, { copies } = await ask(path);
      const options = [
        ...new Set([...copies.flatMap(({ nodes }) => nodes), ...(app.now.nodes.has(node) ? [node] : [])]),
      ];
      const choices = await Promise.all(options.map((option) => ask(`${path}/nodes/${encodeURIComponent(option)}`)));
      const dangersOf = (chosen) => choices[options.indexOf(chosen)]?.dangers ?? [];
      return {
        title: `Which data should ${volume} continue with?`,
        linesFor: (chosen) => [
          ...dangersOf(chosen).map(({ sentence }) => app.hosts.inText(sentence)),
          'The data on other hosts is kept.',
        ],
        fields: [hostField(options, options.includes(node) ? node : options[0])],
        confirm: 'Use this data',
        isDangerFor: (chosen) => dangersOf(chosen).length > 0,
        requestsFor: (chosen) => [actions.useVolume(volume, chosen, hostOf(chosen), dangersOf(chosen).length > 0)],
      };
    }),
    update: opens(async (name) => {
      const shown = await service(name),
        { spec } = shown,
        what = spec.image ? 'image' : 'command',
        value = spec.image || lineOf(spec.command ?? []);
      return {
        title: `Update ${name}`,
        lines: [replacing(shown, wantedOf(name))],
        fields: [{ label: spec.image ? 'Image' : 'Command', value }],
        confirm: 'Update',
        requestsFor: (text) => [actions.change(name, { [what]: spec.image ? text.trim() : words(text) })],
      };
    }),
    change: opens(async (name, patch) => {
      const { spec } = await service(name),
        fields = Object.fromEntries(Object.keys(patch).map((key) => [key, spec[key]]));
      return {
        title: `Change ${name}?`,
        lines: difference(fields, patch),
        isCode: true,
        confirm: `Change ${name}`,
        requests: [actions.change(name, patch)],
      };
    }),
  };
}

/** The question that is open, as a dialog. `linesFor`, `isDangerFor` and `requestsFor` get the values of its fields. An option is
 *  a value, or [value, text]. */
export function questionView({ run, set, ui, cluster, whyNot }) {
  if (!ui.question) return null;
  const { title, fields = [], confirm, isDangerFor, isCode, linesFor, requestsFor, leads } = ui.question,
    values = fields.map(({ value }) => value);
  const isDanger = isDangerFor?.(...values) ?? ui.question.isDanger;
  const lines = linesFor?.(...values) ?? ui.question.lines, requests = requestsFor?.(...values) ?? ui.question.requests;
  const refusal = requests.map(whyNot).find(Boolean);
  const choose = (i) => (event) =>
    set({ question: { ...ui.question, fields: fields.with(i, { ...fields[i], value: event.target.value }) } });
  const option = (chosen, [value, text = value]) => h('option', { value, selected: value === chosen }, text);
  const close = () => {
    document.getElementById('ask').close();
    set({ question: null });
  }; // closing gives the focus back
  const submit = async (event) => {
    event.preventDefault();
    close();
    let isDone = true;
    for (const request of requests) isDone &&= await run(request);
    if (isDone && leads && ui.service && ui.view === leads) location.hash = `${cluster}/${leads}`;
  };
  const cancel = (event) => {
    event.preventDefault();
    close();
  };
  return h(
    'dialog',
    {
      key: 'question',
      id: 'ask',
      class: 'ask',
      'aria-labelledby': 'question',
      onmake: (node) => node.showModal(),
      oncancel: cancel,
    },
    h(
      'form',
      { onsubmit: submit },
      h('h2', { id: 'question' }, title),
      fields.map((field, i) =>
        h(
          'label',
          null,
          field.label,
          field.options
            ? h(
              'select',
              { 'aria-label': field.label, onchange: choose(i) },
              field.options.map((one) => option(field.value, [one].flat())),
            )
            : h('input', {
              'aria-label': field.label,
              value: field.value,
              autocomplete: 'off',
              spellcheck: false,
              required: true,
              oninput: choose(i),
            }),
        )
      ),
      h('ul', { class: isCode ? 'changes' : '' }, lines.filter(Boolean).map((line) => h('li', null, line))),
      refusal && h('p', { key: 'refusal', class: 'soft' }, `Not allowed here: ${refusal}.`),
      h(
        'details',
        { open: Boolean(refusal) },
        h('summary', null, 'As a command'),
        h('code', null, requests.map(curl).join('\n')),
      ),
      h(
        'div',
        { class: 'confirm' },
        h('button', { type: 'button', onclick: close, autofocus: true }, 'Cancel'),
        h('button', { class: isDanger ? 'primary danger' : 'primary', disabled: Boolean(refusal) }, confirm),
      ),
    ),
  );
}
