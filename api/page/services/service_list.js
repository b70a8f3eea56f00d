// All services as a table over the whole width, grouped by stack. Rows keep their place and height, whatever fails.

import { h } from '../base/draw.js';
import { changing } from '../base/frame.js';
import { severe } from '../problems/problems.js';
import { remedy } from '../problems/remedies.js';
import { domainLinks, portLinks, runsWhat } from './specs.js';
import { keepsRunning, stateMark, stateOf } from './states.js';
import { graph } from './usage.js';
import { bytes, cores, nameInStack, number } from '../base/words.js';
import { icon } from '../nodes/yard.js';

const MANY = 40; // services: then each has one line instead of two
const byName = new Intl.Collator('en', { numeric: true }).compare;
const COLUMNS = [
  ['name', 'Service'],
  ['state-of', 'State'],
  ['replicas', 'Replicas'],
  ['version', 'Version'],
  ['restarts', 'Restarts'],
  ['cpu', 'CPU'],
  ['memory', 'Memory'],
  ['ports', 'Domains and ports'],
];

const cell = (name, ...content) => h('span', { role: 'cell', class: name }, ...content);

/** `problems` are those of the services, by name. */
export function serviceList(app, problems) {
  const { now, specs, ui } = app, text = ui.find.trim().toLowerCase();
  const words = (
    { name, stack },
  ) => [name, stack, runsWhat(specs.of(name)), stateOf(now.services.get(name), problems.get(name)).word];
  const all = [...now.services.values()].sort((a, b) =>
    !a.stack - !b.stack || byName(a.stack ?? '', b.stack ?? '') || byName(a.name, b.name)
  );
  const shown = text ? all.filter((service) => words(service).some((word) => word?.toLowerCase().includes(text))) : all;
  const isMeasured = all.some(({ usage }) => usage?.cpu_milli);
  const looks = ['table', all.length > MANY && 'dense', !isMeasured && 'unmeasured'].filter(Boolean).join(' ');
  return h(
    'div',
    {
      key: 'table',
      class: looks,
      role: 'table',
      'aria-label': 'services',
      onmake: (table) => returnTo(table, ui.last),
    },
    h(
      'div',
      { key: ' head', role: 'row', class: 'row head' },
      COLUMNS.map(([name, title]) => h('span', { role: 'columnheader', class: name }, title)),
    ),
    shown.map((service, i) => [
      service.stack !== shown[i - 1]?.stack && group(app, service.stack, i),
      row(app, contentOf(app, service, problems.get(service.name))),
    ]),
    !shown.length && h('div', { key: ' none', role: 'row' }, cell('empty', 'No service matches.')),
  );
}

/** Whoever comes back from a service continues there. */
function returnTo(table, name) {
  if (name) [...table.querySelectorAll('.to')].find((link) => link.title === name)?.focus();
}

function group(app, stack, i) {
  if (!stack) {
    return i > 0 &&
      h('div', { key: ' single', role: 'row', class: 'group' }, cell('', h('h2', null, 'Without a stack')));
  }
  const restarted = [...app.now.services.values()].filter((service) => service.stack === stack && keepsRunning(service))
    .map(({ name }) => name);
  return h(
    'div',
    { key: ` ${stack}`, role: 'row', class: 'group' },
    cell('', h('h2', null, h('span', { class: 'soft' }, 'Stack '), stack)),
    cell(
      '',
      h('a', { href: `#${app.cluster}/logs/${encodeURIComponent(stack)}`, 'aria-label': `Logs of ${stack}` }, 'Logs'),
      h(
        'a',
        { href: `#${app.cluster}/releases/${encodeURIComponent(stack)}`, 'aria-label': `Releases of ${stack}` },
        'Releases',
      ),
      h('a', { href: `#${app.cluster}/deploy/${encodeURIComponent(stack)}` }, 'Change'),
      restarted.length > 0 &&
        h(
          'button',
          changing(app, { class: 'link', onclick: () => app.ask.restart(restarted) }, stack),
          'Restart stack…',
        ),
      h(
        'button',
        changing(app, { class: 'link', onclick: () => app.ask.rollBackStack(stack) }, stack),
        'Roll back stack…',
      ),
      h('button', changing(app, { class: 'link', onclick: () => app.ask.removeStack(stack) }, stack), 'Remove…'),
    ),
  );
}

/** What a row shows, as plain values. */
function contentOf(app, service, problem) {
  const { name, stack, look, completed, runs, starting, wanted, version, restarts, usage } = service,
    state = stateOf(service, problem);
  const note = state.kind === 'scheduled' ? app.specs.of(name).schedule : app.hosts.inText(state.note);
  const command = problem && severe(app.ui.health).length > 1 ? problem.command : ''; // the headline has the button for a single problem
  return {
    ...state,
    note,
    name,
    stack,
    look,
    wanted,
    version,
    restarts,
    command,
    running: (state.kind === 'finished' && completed) || runs - starting,
    cpu: usage?.cpu_milli?.total,
    memory: usage?.memory_mib?.total,
    samples: app.usage.of(name),
    spec: app.specs.of(name),
    domains: app.specs.domainsOf(name),
    ports: app.specs.portsOf(name),
    age: app.specs.ageOf(name),
    cluster: app.cluster,
    isSimulated: app.isSimulated,
    isSilent: Boolean(app.ui.silent),
    limits: app.rights.label,
  };
}

const rows = new Map(); // by name: what each shows, and its tree

/** A row is only drawn again when something in it has changed. */
function row(app, shown) {
  const before = rows.get(shown.name);
  if (before && Object.keys(shown).every((key) => shown[key] === before.shown[key])) return before.tree;
  const tree = drawRow(app, shown);
  rows.set(shown.name, { shown, tree });
  return tree;
}

function drawRow(
  app,
  {
    name,
    stack,
    look,
    word,
    kind,
    level,
    note,
    command,
    running,
    wanted,
    version,
    age,
    restarts,
    cpu,
    memory,
    samples,
    spec,
    domains,
    ports,
    isSimulated,
  },
) {
  const href = `#${app.cluster}/services/${encodeURIComponent(name)}`,
    what = runsWhat(spec),
    isShort = running < wanted && level !== 'done';
  const open = (event) => {
    if (!event.target.closest('a, button') && !getSelection().toString()) location.hash = href;
  };
  return h(
    'div',
    { key: name, role: 'row', class: `row ${level}`, onclick: open },
    cell(
      'name',
      icon({ look, name, stack }),
      h('a', { href, class: 'to', title: name }, nameInStack(name, stack)),
      h('small', { title: what }, what),
    ),
    cell(
      'state-of',
      stateMark({ level, word }),
      h('small', { title: note }, note),
      ['bad', 'warn'].includes(level) && remedy(app, { command, service: name }),
    ),
    cell(
      'replicas',
      kind === 'scheduled' ? '–' : [
        h('b', { class: isShort ? 'short' : '' }, number(running)),
        h('span', { class: 'soft' }, ` of ${number(wanted)}`),
      ],
    ),
    cell('version', `v${version ?? '–'}`, h('small', { title: `for ${age}` }, age)),
    cell('restarts', number(restarts ?? 0)),
    cell('cpu', cores(cpu), cpu != null && graph(samples.cpu, 20)),
    cell('memory', bytes(memory), memory != null && graph(samples.memory, 16)),
    cell('ports', domainLinks(domains, !isSimulated), portLinks(ports, !isSimulated && kind !== 'port-closed', true)),
  );
}
