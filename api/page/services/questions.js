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
const sentencesOf = ({ dangers = [] }) => dangers.map(({ sentence }) => sentence);

/** A sentence about the other services that depend on these, if there are any. */
function dependents(names, services) {
  const needsThem = ({ spec }) => Object.keys(spec.depends_on ?? {}).some((name) => names.includes(name));
  const others = [...services.values()].filter((service) => !names.includes(service.name) && needsThem(service));
  const verb = others.length > 1 ? 'depend' : 'depends';
  const object = names.length > 1 ? 'these services' : 'it';
  return others.length > 0 && `${list(others.map(({ name }) => name))} ${verb} on ${object}.`;
}

/** What removing these services means, apart from its dangers, which the server lists. */
function removing(names, services) {
  const ports = names.flatMap((name) => services.get(name)?.spec.ports ?? []);
  const numbers = ports.filter(({ published }) => published).map(({ published }) => String(published));
  const closed = numbers.length > 1 ? `ports ${list(numbers)} are` : `port ${numbers[0]} is`;
  return [
    numbers.length > 0 && `The published ${closed} closed.`,
    dependents(names, services),
    'Named volumes are kept. For seven days, a rollback can undo this.',
  ];
}

/** How the replicas of a service are replaced. */
function replacing({ spec: { update = {} } = {}, replacement = {} }, wanted) {
  if (wanted > 1) {
    const pace = update.parallelism > 1 ? `${update.parallelism} at a time` : 'one after the other';
    return `Its ${number(wanted)} replicas are replaced ${pace}.`;
  }
  if (replacement.order === 'start-first') return 'A new replica starts before the old one stops.';
  const why = replacement.why_stops_first ? `, because ${replacement.why_stops_first}` : '';
  return `Its only replica stops before the new one starts${why}.`;
}

/** Turns a function that makes a question into one that opens it. The function may ask the server first. */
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
  const opens = opener(app);
  const hostOf = (node) => app.hosts.ofNode(node);
  const removalWarnings = async (kind, name) => {
    return sentencesOf(await ask(`/clusters/${cluster}/${kind}/${encodeURIComponent(name)}/removal`));
  };
  const patchWarnings = async (name, patch) => {
    try {
      return sentencesOf(
        await ask(`/clusters/${cluster}/plan`, { method: 'POST', body: { service: { name, patch } } }),
      );
    } catch (error) {
      if (error.status < 500) return []; // The change is refused, too, and says why.
      throw error;
    }
  };
  /** Sends the request for a patch at once, unless the server finds a danger. */
  const askIfDangerous = opens(async (name, patch, { title, confirm, request }) => {
    const warnings = await patchWarnings(name, patch);
    if (warnings.length) return { title, warnings, confirm, requests: [request] };
    app.run(request);
    return null;
  });
  const hostField = (nodes, value = nodes[0]) => ({
    label: app.isSimulated ? 'Node' : 'Host',
    options: nodes.map((node) => [node, hostOf(node)]),
    value,
  });
  return {
    remove: opens(async (name) => {
      const services = await allServices(cluster);
      const { stack } = app.now.services.get(name) ?? {};
      const replicas = wantedOf(name) ? ` with ${plural(wantedOf(name), 'replica')}` : '';
      return {
        title: `Remove ${name}${replicas}?`,
        warnings: await removalWarnings('services', name),
        lines: [...removing([name], services), stack && `The next deployment of stack ${stack} creates it again.`],
        confirm: `Remove ${name}`,
        isDanger: true,
        requests: [actions.remove(name)],
        leads: 'services',
      };
    }),
    removeStack: opens(async (stack) => {
      const services = await allServices(cluster);
      const names = [...app.now.services.values()].filter((member) => member.stack === stack).map(({ name }) => name);
      const replicas = names.reduce((sum, name) => sum + wantedOf(name), 0);
      return {
        title: `Remove stack ${stack} with ${plural(names.length, 'service')} and ${plural(replicas, 'replica')}?`,
        warnings: await removalWarnings('stacks', stack),
        lines: [`${list(names)} will stop.`, ...removing(names, services)],
        confirm: `Remove ${stack}`,
        isDanger: true,
        requests: [actions.removeStack(stack)],
        leads: 'services',
      };
    }),
    rollBackStack: opens((stack, release) => stackRollback(app, stack, release)),
    rollBack: opens((name) => serviceRollback(app, name)),
    scale: (name, replicas) => {
      const title = `Scale ${name} to ${plural(replicas, 'replica')}?`;
      const request = actions.scale(name, replicas);
      return askIfDangerous(name, { replicas }, { title, confirm: 'Scale anyway', request });
    },
    restart: opens(async (names) => {
      const services = await allServices(cluster);
      const lines = names.map((name) => {
        const sentence = replacing(services.get(name) ?? {}, wantedOf(name));
        return names.length > 1 ? `${name}: ${sentence}` : sentence;
      });
      return { title: `Restart ${list(names)}?`, lines, confirm: 'Restart', requests: names.map(actions.restart) };
    }),
    replaceRun: opens((name) => ({
      title: `Replace the run of ${name}?`,
      lines: ['The run that is in progress stops, and a new one starts.'],
      confirm: 'Replace',
      requests: [actions.restart(name)],
    })),
    restartReplica: opens((name, slot) => ({
      title: `Restart ${name}.${slot}?`,
      lines: ['This replica stops, and a new one takes its place.'],
      confirm: 'Restart',
      requests: [actions.restartReplica(name, slot)],
    })),
    stop: opens(async (name) => {
      const services = await allServices(cluster);
      const { mode, domains = [] } = services.get(name) ?? {};
      const stays = mode === 'cron' ? 'It does not run' : 'Its replicas stay stopped';
      const sites = domains.map(({ url }) => url.replace('https://', ''));
      const lines = [
        `${stays} until you start or deploy it again. Its settings and volumes are kept.`,
        sites.length > 0 && `Visitors of ${list(sites)} get an error meanwhile.`,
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
    label: opens((label) => {
      const [name, value] = label.split('=');
      const nodes = [...app.now.nodes.values()].filter(({ labels }) => labels).map((node) => node.name);
      const requestsFor = (node) => {
        const labels = { ...app.now.nodes.get(node).labels, [name]: value }; // A request replaces all of them.
        return [actions.labels(node, hostOf(node), labels, label)];
      };
      return {
        title: `Where should the label ${label} be added?`,
        lines: ['The waiting replicas can then run there.'],
        fields: [hostField(nodes)],
        confirm: 'Add the label',
        requestsFor,
      };
    }),
    useVolume: opens(async (volume, node) => {
      const path = `/clusters/${cluster}/volumes/${encodeURIComponent(volume)}`;
      const { copies } = await ask(path);
      const holders = copies.flatMap(({ nodes }) => nodes);
      const options = [...new Set(app.now.nodes.has(node) ? [...holders, node] : holders)];
      const choices = await Promise.all(options.map((option) => ask(`${path}/nodes/${encodeURIComponent(option)}`)));
      const warningsFor = (chosen) => sentencesOf(choices[options.indexOf(chosen)] ?? {});
      return {
        title: `Which data should ${volume} continue with?`,
        warningsFor,
        lines: ['The data on other hosts is kept.'],
        fields: [hostField(options, options.includes(node) ? node : options[0])],
        confirm: 'Use this data',
        requestsFor: (chosen) => [actions.useVolume(volume, chosen, hostOf(chosen), warningsFor(chosen).length > 0)],
      };
    }),
    update: opens(async (name) => {
      const shown = await service(name);
      const { image, command = [] } = shown.spec;
      const patchFor = (text) => image ? { image: text.trim() } : { command: words(text) };
      const submit = (text) => {
        const patch = patchFor(text);
        const request = actions.change(name, patch);
        return askIfDangerous(name, patch, { title: `Update ${name}?`, confirm: 'Update anyway', request });
      };
      return {
        title: `Update ${name}`,
        lines: [replacing(shown, wantedOf(name))],
        fields: [image ? { label: 'Image', value: image } : { label: 'Command', value: lineOf(command) }],
        confirm: 'Update',
        requestsFor: (text) => [actions.change(name, patchFor(text))],
        submit,
      };
    }),
    change: opens(async (name, patch) => {
      const { spec } = await service(name);
      const before = Object.fromEntries(Object.keys(patch).map((key) => [key, spec[key]]));
      return {
        title: `Change ${name}?`,
        warnings: await patchWarnings(name, patch),
        lines: difference(before, patch),
        isCode: true,
        confirm: `Change ${name}`,
        requests: [actions.change(name, patch)],
      };
    }),
  };
}

/** A field of a question. An option is a value, or [value, text]. */
function fieldView({ label, value, options }, onChange) {
  const optionView = (option) => {
    const [optionValue, text = optionValue] = [option].flat();
    return h('option', { value: optionValue, selected: optionValue === value }, text);
  };
  const typing = { value, autocomplete: 'off', spellcheck: false, required: true, oninput: onChange };
  const control = options
    ? h('select', { 'aria-label': label, onchange: onChange }, options.map(optionView))
    : h('input', { 'aria-label': label, ...typing });
  return h('label', null, label, control);
}

/**
 * The question that is open, as a dialog. `linesFor`, `warningsFor` and `requestsFor` get the values of its fields.
 * So does `submit`, if the question does something else than sending its requests.
 */
export function questionView({ run, set, ui, cluster, hosts, whyNot }) {
  const { question } = ui;
  if (!question) return null;
  const { title, fields = [], confirm, isCode, leads } = question;
  const values = fields.map(({ value }) => value);
  const lines = question.linesFor?.(...values) ?? question.lines ?? [];
  const warnings = question.warningsFor?.(...values) ?? question.warnings ?? [];
  const requests = question.requestsFor?.(...values) ?? question.requests;
  const isDanger = question.isDanger || warnings.length > 0;
  const refusal = requests.map(whyNot).find(Boolean);

  const changeField = (index) => (event) => {
    const changed = { ...fields[index], value: event.target.value };
    set({ question: { ...question, fields: fields.with(index, changed) } });
  };
  const close = (event) => {
    event.preventDefault();
    document.getElementById('ask').close(); // This gives the focus back.
    set({ question: null });
  };
  const submit = async (event) => {
    close(event);
    if (question.submit) return question.submit(...values);
    let isDone = true;
    for (const request of requests) isDone &&= await run(request);
    if (isDone && leads && ui.service && ui.view === leads) location.hash = `${cluster}/${leads}`;
  };

  const paragraphs = warnings.map((sentence) => h('p', null, hosts.inText(sentence)));
  const items = lines.filter(Boolean).map((line) => h('li', null, line));
  const command = h('code', null, requests.map(curl).join('\n'));
  const buttons = [
    h('button', { type: 'button', onclick: close, autofocus: true }, 'Cancel'),
    h('button', { class: isDanger ? 'primary danger' : 'primary', disabled: Boolean(refusal) }, confirm),
  ];
  const form = h(
    'form',
    { onsubmit: submit },
    h('h2', { id: 'question' }, title),
    fields.map((field, index) => fieldView(field, changeField(index))),
    paragraphs.length > 0 && h('div', { key: 'dangers', role: 'alert', class: 'dangers' }, paragraphs),
    items.length > 0 && h('ul', { key: 'lines', class: isCode ? 'changes' : '' }, items),
    refusal && h('p', { key: 'refusal', class: 'soft' }, `Not allowed here: ${refusal}.`),
    h('details', { key: 'command', open: Boolean(refusal) }, h('summary', null, 'As a command'), command),
    h('div', { key: 'buttons', class: 'confirm' }, buttons),
  );
  // One question can lead to another, whose dialog has to open anew.
  const attributes = { key: `question ${title}`, id: 'ask', class: 'ask', 'aria-labelledby': 'question' };
  return h('dialog', { ...attributes, onmake: (node) => node.showModal(), oncancel: close }, form);
}
