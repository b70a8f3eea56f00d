// What the server knows of the selected service or node beyond the overview: replicas with their health, labels, resources.
// It is asked again with every look at the cluster, and for as long as something is selected.

import { h } from '../base/draw.js';
import { ask } from '../base/rest.js';
import { numberOf } from '../services/logs.js';
import { isFailing } from '../services/states.js';
import { age, number, plural, why } from '../base/words.js';

const REPLICAS = 100, OUTPUT = 300; // lines

/** Follows one service or node; `changed` is called when there is something new. */
export class Details {
  found = {};
  replicas = [];
  #end = new AbortController();

  constructor(cluster, kind, name, changed) {
    this.kind = kind;
    this.path = `/clusters/${cluster}/${kind}s/${encodeURIComponent(name)}`;
    this.changed = changed;
    this.refresh();
  }

  async refresh() {
    const { signal } = this.#end;
    try {
      const states = this.kind === 'service' ? ask(`${this.path}/replicas?limit=${REPLICAS}`, { signal }) : null;
      const [found, replicas] = await Promise.all([ask(this.path, { signal }), states]);
      if (signal.aborted) return;
      [this.found, this.replicas] = [found, replicas?.results ?? []];
      this.changed();
    } catch { /* The header says it when the server does not respond; what was found stays. */ }
  }

  end() {
    this.#end.abort();
  }
}

const facts = (pairs) =>
  h(
    'dl',
    { class: 'facts' },
    pairs.filter(([, value]) => value).map((
      [name, value],
    ) => [h('dt', null, name), h('dd', { title: typeof value === 'string' ? value : null }, value)]),
  );
const listed = (object) => Object.entries(object ?? {}).map(([name, value]) => `${name}=${value}`).join(', ');

/** Why no node takes another replica: each reason once, with the nodes that it is true of. */
function whyNot({ nodes = {} } = {}, nameOf) {
  const reasons = Map.groupBy(Object.entries(nodes), ([, reason]) => reason);
  return reasons.size > 0 &&
    h(
      'ul',
      null,
      [...reasons].map(([reason, all]) =>
        h(
          'li',
          null,
          `${
            all.length > 3 ? plural(all.length, 'node') : all.map(([address]) => nameOf(address)).join(', ')
          }: ${reason}`,
        )
      ),
    );
}

function lastFailure(history = [], nameOf) {
  const last = history.find((task) => task.state === 'FAILED');
  return last &&
    `replica ${last.slot} on ${nameOf(last.node)}, ${age(last.age_s)} ago${
      last.reason ? `: ${last.reason.replaceAll('\n', ': ')}` : ''
    }`;
}

const UPDATES = { updating: 'in progress', rollback_started: 'being rolled back', rollback_completed: 'rolled back' };

export function serviceDetails({ found, replicas }, lines, nameOf) {
  if (!found.spec) return null;
  const { spec, update, pull } = found;
  const isMixed = replicas.some((row) => row.version !== found.version);
  const progress = update &&
    [
      UPDATES[update.state] ?? update.state.replaceAll('_', ' '),
      `${update.replaced ?? 0} of ${plural(found.replicas, 'replica')} replaced`,
      update.waiting,
      update.message,
    ].filter(Boolean).join('; ');
  const columns = [
    ['replica', numberOf],
    ['node', (row) => (row.node ? nameOf(row.node) : '–')],
    ['state', (row) => row.status],
    isMixed && ['version', (row) => row.version],
  ].filter(Boolean);
  return [
    facts([
      ['version', String(found.version)],
      ['stack', found.stack],
      ['cluster', found.cluster && h('a', { href: `#${found.cluster.id}` }, `Open cluster ${found.cluster.id}`)],
      ['image', spec.image],
      ['command', [spec.command].flat().filter(Boolean).join(' ')],
      [
        'ports',
        (found.ports ?? []).map((port) => (port.problem ? `${port.published}: ${port.problem}` : port.published)).join(
          ', ',
        ),
      ],
      ['update', progress],
      ['pulling', pull && `${pull.image}${pull.percent == null ? '' : `, ${pull.percent} %`}`],
      ['pending', found.pending > 0 && why(found)],
      ['', found.pending > 0 && whyNot(found.waiting, nameOf)],
      ['last failure', !found.pending && lastFailure(found.history, nameOf)],
    ]),
    replicas.length > 0 &&
    h(
      'div',
      { class: 'tasks', tabindex: 0, role: 'region', 'aria-label': 'replica table' },
      h(
        'table',
        null,
        h('thead', null, h('tr', null, columns.map(([title]) => h('th', { scope: 'col' }, title)))),
        h(
          'tbody',
          null,
          replicas.map((row) =>
            h(
              'tr',
              { key: `${row.slot} ${row.task}`, class: isFailing(row) && 'bad', title: row.reason },
              columns.map(([, show]) => h('td', null, show(row))),
            )
          ),
        ),
      ),
    ),
    replicas.length === REPLICAS && h('p', { class: 'empty' }, `The first ${REPLICAS} replicas.`),
    lines.length > 0 &&
    h(
      'pre',
      { class: 'output', tabindex: 0, 'aria-label': 'logs', ondraw: stayAtEnd },
      lines.slice(-OUTPUT).map((line) => `${numberOf(line)} | ${line.text}\n`).join(''),
    ),
  ];
}

/** Keeps the newest line in view, unless somebody has scrolled up to read. */
function stayAtEnd(node) {
  if (node.end == null || node.scrollTop + node.clientHeight >= node.end - 20) node.scrollTop = node.scrollHeight;
  node.end = node.scrollHeight;
}

export function nodeDetails({ found }, model, name, host) {
  if (found.id !== name) return null;
  const here = [...model.services.values()].filter((service) => service.on.get(name)).map((service) =>
    `${service.name} (${number(service.on.get(name))})`
  );
  const { slots, ...reserved } = found.taken ?? {};
  return facts([
    ['host', host !== name && host],
    ['address', found.port ? `${found.host}:${found.port}` : ''],
    ['availability', found.availability],
    ['draining', found.drain?.replicas_left > 0 && `${plural(found.drain.replicas_left, 'replica')} left`],
    ['slots', `${model.nodes.get(name)?.load ?? found.load} of ${found.capacity} used`],
    ['labels', listed(found.labels)],
    ['resources', listed(found.resources)],
    ['reserved', listed(reserved)],
    ['platform', [found.platform?.os, found.platform?.arch].filter(Boolean).join('/')],
    ['runtimes', (found.runtimes ?? []).join(', ')],
    ['replicas', here.join(', ')],
    [
      'log',
      found.state !== 'WORKER' && found.last_index != null &&
      `committed up to ${found.commit_index}, applied up to ${found.applied_index}`,
    ],
  ]);
}
