// The machines of a cluster: what they use, what their loss would stop, and draining them.

import { h } from '../base/draw.js';
import { historyLink } from '../base/frame.js';
import { machinesOf, nameOf } from '../base/host_names.js';
import { Listing } from './listing.js';
import { opener } from '../services/questions.js';
import { ask } from '../base/rest.js';
import { button, cell, heading, row, sheet, some, titled } from './sheet.js';
import { stateMark } from '../services/states.js';
import { bytes, number, plural } from '../base/words.js';

const COLUMNS = [['what', 'Host'], ['how', 'State'], ['use', 'CPU'], ['use', 'Memory'], ['use', 'Disk'], [
  'count',
  'Replicas',
], ['buttons', 'Actions']];
const FULL = 0.9, NAMED = 4;

/** The machines, each with the server's verdicts on the drains of its nodes. Without a leader, there are none. */
async function machinesWithDrains(cluster) {
  const machines = await machinesOf(cluster),
    isAnyDrained = machines.some(({ availability }) => availability === 'drain');
  const { nodes = [] } = isAnyDrained ? await ask(`/clusters/${cluster}/drains`).catch(() => ({})) : {};
  return machines.map((machine) => ({ ...machine, drains: nodes.filter(({ id }) => machine.nodes.includes(id)) }));
}

export class Hosts {
  static title = 'hosts';
  static keys = [['d', 'drain the host, or activate it']];
  #app;
  #changed;
  #expanded = new Set(); // the hosts whose lines name all services

  constructor(app, changed) {
    [this.#app, this.#changed] = [app, changed];
    this.listings = [new Listing(() => machinesWithDrains(app.cluster), () => 4, changed)];
  }

  get items() {
    return this.listings[0].items;
  }

  filters = [['All', () => true], [
    'Needs attention',
    (machine) => ['bad', 'warn'].includes(this.#state(machine).level),
  ]];

  words(machine) {
    return [
      nameOf(machine, this.items),
      machine.address,
      machine.host,
      ...machine.nodes,
      machine.version,
      this.#state(machine).word,
    ];
  }

  #state(machine) {
    return stateOf(machine, machine.nodes.filter((name) => this.#app.now.nodes.get(name)?.status === 'down'));
  }

  summary() {
    const sum = (of) => this.items.reduce((total, machine) => total + (of(machine) ?? 0), 0),
      cores = sum(({ usage }) => usage?.cores);
    return cores > 0 && `${plural(cores, 'core')} · ${bytes(sum(({ usage }) => usage?.memory_total_mib))} of memory`;
  }

  table(shown) {
    return sheet('hosts', COLUMNS, shown.map((machine) => this.#row(machine)));
  }

  #row(machine) {
    const { address, engine, host, hostname, nodes, replicas, role, usage = {}, version } = machine,
      name = nameOf(machine, this.items),
      state = this.#state(machine);
    const facts = [
      name === hostname && address,
      nodes.length > 2 ? plural(nodes.length, 'node') : nodes.join(', '),
      version && `v${version}`,
    ];
    return row(
      `${host} ${engine}`,
      state.level,
      heading(
        name,
        facts.filter(Boolean).join(' · '),
        ' · ',
        historyLink(this.#app, 'host', name === hostname ? name : nodes.length > 1 ? host || address : nodes[0]),
      ),
      cell('how', stateMark(state), h('small', null, state.note || role)),
      meter(
        'CPU',
        usage.cpu_percent == null ? null : usage.cpu_percent / 100,
        `of ${plural(usage.cores ?? 0, 'core')}`,
      ),
      meter('Memory', memoryShare(usage), `of ${bytes(usage.memory_total_mib)}`),
      meter('Disk', diskShare(usage), `${bytes(usage.disk_free_mib)} free`),
      titled('count', 'Replicas', replicas == null ? '–' : number(replicas)),
      cell('buttons', this.#button(machine, name)),
      machine.conditions &&
        h('span', { role: 'cell', class: 'note' }, h('b', null, Object.values(machine.conditions).join(' '))),
      machine.loss && this.#loss(machine),
    );
  }

  #button(machine, name) {
    const app = this.#app, { availability, nodes } = machine;
    const activate = async () => {
      for (const node of nodes) if (!await app.run(app.actions.activateHost(node, name))) return;
    };
    if (availability === 'active') {
      return this.items.length > 1 &&
        button(app, 'd', 'Drain…', name, () => opener(app)(drainQuestion)(app, machine, this.items));
    }
    return availability && button(app, 'd', 'Activate', name, activate);
  }

  /** The line that says what the loss of a machine would stop. */
  #loss(machine) {
    const key = machine.nodes[0],
      isExpanded = this.#expanded.has(key),
      isLong = Object.values(machine.loss).some((names) => names.length > NAMED);
    const toggle = () => {
      this.#expanded[isExpanded ? 'delete' : 'add'](key);
      this.#changed();
    };
    return h(
      'span',
      { role: 'cell', class: 'note' },
      lossOf(machine, this.items.length === 1, isExpanded ? Infinity : NAMED),
      isLong &&
        h(
          'button',
          { class: 'link', 'aria-expanded': String(isExpanded), onclick: toggle },
          isExpanded ? 'Show fewer' : 'Show all',
        ),
    );
  }
}

const memoryShare = ({ memory_mib: used, memory_total_mib: total }) => (used == null ? null : used / total);
const diskShare = ({ disk_free_mib: free, disk_total_mib: total }) => (free == null ? null : 1 - free / total);

function meter(title, share, text) {
  if (share == null) return titled('use', title, '–');
  return titled(
    share >= FULL ? 'use full' : 'use',
    title,
    h('b', null, `${Math.round(100 * share)} %`),
    ' ',
    h('small', null, text),
    h('progress', { max: 1, value: share.toFixed(2), 'aria-hidden': 'true' }),
  );
}

function stateOf(
  { availability, conditions = {}, drains, health, is_reachable: isReachable, nodes, usage = {} },
  down,
) {
  if (health === 'broken' || (health && isReachable)) {
    return { word: health, level: health === 'broken' ? 'bad' : 'warn', note: Object.keys(conditions).join(', ') };
  }
  if (!isReachable) return { word: 'unreachable', level: 'bad', note: availability === 'drain' ? 'drained' : '' };
  if (down.length && nodes.length > 1) {
    return { word: `${plural(down.length, 'node')} unreachable`, level: 'warn', note: down.slice(0, NAMED).join(', ') };
  }
  if (availability === 'drain') return stateOfDrains(drains);
  if (diskShare(usage) >= FULL) return { word: 'disk nearly full', level: 'warn' };
  if (memoryShare(usage) >= FULL) return { word: 'low on memory', level: 'warn' };
  return availability === 'pause'
    ? { word: 'paused', level: 'done', note: 'gets no new replicas' }
    : { word: 'ready', level: 'well' };
}

function stateOfDrains(drains) {
  const joined = (texts) => [...new Set(texts)].join('; ');
  const progress = (state) => joined(drains.filter((one) => one.state === state).map((one) => one.progress));
  const remaining = drains.flatMap((one) => one.remaining).map(({ sentence }) => sentence);
  if (!drains.length) return { word: 'draining', level: 'wait', note: 'its progress is unknown' };
  if (progress('failed')) return { word: 'drain failed', level: 'bad', note: progress('failed') };
  if (progress('in-progress')) return { word: 'draining', level: 'wait', note: progress('in-progress') };
  if (!drains.every((one) => one.can_reboot)) return { word: 'drained', level: 'warn', note: joined(remaining) };
  return { word: 'drained', level: 'done', note: joined(['can be rebooted', ...remaining]) };
}

/** Sentences, of which the one about services that stop stands out. */
function lossOf(
  {
    holds_majority: holdsMajority,
    is_reachable: isReachable,
    loss: { stops, interrupts, fails_over: primaries = [], without_backup: unprotected },
  },
  isOnly,
  most,
) {
  const verb = (names, one, many) => `${some(names, most)} ${names.length > 1 ? many : one}`;
  const data = unprotected.length > 0 && ` There is no backup of ${some(unprotected, most)}.`;
  if (!isReachable) {
    return [
      stops.length ? h('b', null, `It has the data of ${some(stops, most)}.`) : 'No service has its only data there.',
      data,
    ];
  }
  if (isOnly) return ['If it fails, ', h('b', null, 'everything stops.'), data];
  // Without a majority, nothing starts elsewhere.
  const stopped = holdsMajority ? [...stops, ...interrupts, ...primaries] : stops,
    away = holdsMajority ? [] : interrupts;
  return [
    'If it fails, ',
    stopped.length > 0 && h('b', null, verb(stopped, 'stops', 'stop')),
    stopped.length > 0 && away.length > 0 && ', and ',
    away.length > 0 && `${verb(away, 'is', 'are')} down until restarted elsewhere`,
    !stopped.length && !away.length && 'no service stops',
    '.',
    !holdsMajority && primaries.length > 0 && ` ${verb(primaries, 'fails', 'fail')} over to a standby.`,
    holdsMajority &&
    [' ', h('b', null, 'The cluster would lose its majority'), ', so nothing could be changed or replaced.'],
    data,
  ];
}

function drainQuestion({ actions }, machine, all) {
  const { loss: { stops, fails_over: primaries = [] }, nodes, replicas } = machine, name = nameOf(machine, all);
  const hasOther = all.some((other) => other !== machine && other.is_reachable && other.availability === 'active');
  const options = [['stay', 'Leave them on this host'], ['move', 'Move them to other hosts']];
  const linesFor = (volumes) => [
    `It has ${plural(replicas, 'replica')}, and gets no new ones until you activate it.`,
    hasOther ? 'Replicas move to other hosts.' : 'No other host accepts replicas at the moment.',
    volumes === 'move'
      ? 'Services with volumes stop while the last changes are copied.'
      : 'Services with volumes keep running here.',
    volumes === 'stay' && stops.length > 0 && `${some(stops, 12)} cannot run elsewhere at the moment.`,
    primaries.length > 0 &&
    `The primary of ${some(primaries, 12)} is handed over to a standby, and its clients reconnect.`,
  ];
  return {
    title: `Drain ${name}?`,
    fields: [{ label: 'Volumes', options, value: 'stay' }],
    linesFor,
    confirm: `Drain ${name}`,
    requestsFor: (volumes) => nodes.map((node) => actions.drainHost(node, name, volumes === 'move')),
  };
}
