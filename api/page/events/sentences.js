// Events as people read them: a sentence for what happened, and one line for what happened together.

import { releaseSentence } from '../base/release_words.js';
import { TEMPLATES } from './templates.js';
import { age, plural, some, why } from '../base/words.js';

const named = (events) => [...new Set(events.map(({ data }) => data.name))];

/** Reasons can have more lines, such as the output of a replica. */
const firstLine = (value) => String(value).trim().split('\n')[0];

/** Fields of templates that depend on all events of a line. */
const OF_ALL = {
  names: (events) => some(named(events)),
  are: (events) => (named(events).length > 1 ? 'are' : 'is'),
  lasted_s: (events) => age(events[0].data.lasted_s),
  tasks(events) {
    const services = [...new Set(events.map(({ data }) => data.service))];
    return `${plural(events.reduce((sum, { data }) => sum + data.replicas, 0), 'replica')} of ${
      services.length > 1 ? plural(services.length, 'service') : services[0]
    }`;
  },
  places(events) {
    const nodes = [...new Set(events.flatMap(({ data }) => data.nodes ?? data.runs?.map(([node]) => node) ?? []))];
    return nodes.length ? ` on ${some(nodes)}` : '';
  },
  links(events) {
    const ends = events.map(({ data: { source, target } }) => [source, target]);
    const common = ends[0].find((node) => ends.every((pair) => pair.includes(node)));
    if (events.length === 1) return `Link ${ends[0].join(' → ')}`;
    if (events.length === 2 && ends[1].every((node) => ends[0].includes(node))) return `Link ${ends[0].join(' ↔ ')}`;
    const pairs = new Set(ends.map((pair) => [...pair].sort().join()));
    return `${plural(pairs.size, 'link')}${common ? ` of ${common}` : ''}`;
  },
};

function filled(template, events) {
  const { node, term, data } = events.at(-1), fields = { node, term, ...data };
  return template.replace(/{(\w+):?(\w*)}/g, (_, name, noun) => (
    OF_ALL[name]?.(events) ?? (noun ? plural(fields[name].length ?? fields[name], noun) : firstLine(fields[name]))
  ));
}

function serviceSet({ data, was, switched }) {
  if (switched) return `${data.service} ${switched}`;
  if (data.version === 1 || was == null) return `${data.service} deployed with ${plural(data.replicas, 'replica')}`;
  return was === data.replicas
    ? `${data.service} updated to version ${data.version}`
    : `${data.service} scaled to ${plural(data.replicas, 'replica')}`;
}

const UPDATES = {
  updating: 'update started',
  paused: 'update paused',
  completed: 'update completed',
  rollback_started: 'rollback started',
  rollback_paused: 'rollback paused',
  rollback_completed: 'rollback completed',
};

const says = {
  'node-added': (
    { data },
    events,
  ) => (events.length > 1
    ? `${some(named(events))} joined`
    : `${data.name} joined with ${plural(data.capacity, 'slot')}`),
  'node-updated': ({ data }) =>
    `${data.name} ${{ drain: 'is being drained', pause: 'paused', active: 'is active' }[data.availability]}`,
  'service-set': serviceSet,
  'stack-released': ({ data }) => releaseSentence(data),
  'service-update': ({ data }) =>
    `${data.service}: ${UPDATES[data.state?.toLowerCase()] ?? `update ${data.state}`}${
      data.message ? ` (${firstLine(data.message)})` : ''
    }`,
  'settings-changed': ({ data }) =>
    [
      'preemption' in data && `Preemption ${data.preemption ? 'enabled' : 'disabled'}`,
      'replace_after_s' in data &&
      `Replicas of silent nodes are replaced after ${
        data.replace_after_s ? `${data.replace_after_s} s` : 'the default time'
      }`,
    ].filter(Boolean).join('; '),
  'replica-exited': ({ data }) =>
    `Replica ${data.slot} of ${data.service} exited${data.exit_code == null ? '' : ` with code ${data.exit_code}`}`,
  'service-waits': (
    { data },
  ) => (data.waits
    ? `${plural(data.waits, 'replica')} of ${data.service} pending: ${firstLine(why(data))}`
    : `No replica of ${data.service} is pending now`),
  'fault-started': ({ data }) => `Fault: ${data.verb} on ${[data.of].flat().join(', ')}`,
  'scenario-step': ({ data }) => data.what.replace(/^step/, 'Step'),
  'scenario-ended': ({ data }) => (data.passed ? 'Passed' : 'Failed'),
};
const ALARMS = new Set([
  'leader-stepped-down',
  'node-down',
  'node-degraded',
  'node-broken',
  'tasks-lost',
  'link-cut',
  'call-failed',
  'storage-failed',
  'promise-broken',
  'replica-exited',
  'port-failed',
  'domain-failed',
  'engine-away',
  'cluster-failed',
  'cron-missed',
  'node-crashed',
  'node-paused',
  'fault-started',
  'problem-began',
  'leader-missing',
]);
const TOGETHER = /^(link|tasks|membership)-|^node-(added|removed|down|ready)/;
const NEAR = 1e8, LONGEST = 2e9; // ns between two events of a line, and between the first and the last one

const isNear = (line, { kind, t_ns }) => line.kind === kind && t_ns - line.until < NEAR && t_ns - line.t_ns < LONGEST;
const isTold = (line, { data, t_ns }) =>
  line.kind === 'replica-exited' && line.events[0].data.service === data.service && t_ns - line.t_ns < 1e9;

/** The events of a cluster in lines, oldest first. */
export class EventLines {
  all = [];
  edits = 0;

  add(record) {
    const { kind, t_ns, seq } = record;
    if (!says[kind] && !TEMPLATES[kind]) return;
    const newest = this.all.slice(-4);
    if (kind === 'tasks-ended' && newest.some((line) => isTold(line, record))) return; // said with its exit code
    const near = TOGETHER.test(kind) && newest.find((line) => isNear(line, record));
    if (near) {
      near.events.push(record);
      near.until = t_ns;
    } else {this.all.push({
        kind,
        t_ns,
        until: t_ns,
        seq,
        events: [record],
        alarms: ALARMS.has(kind) && record.data.exit_code !== 0,
      });}
    this.edits++;
  }

  /** Those of events that had happened at `t`. */
  at(t) {
    const found = this.all.slice(0, this.all.findLastIndex((line) => line.t_ns <= t) + 1);
    return found.map((
      line,
      i,
    ) => (i < found.length - 4 || line.until <= t
      ? line
      : { ...line, events: line.events.filter((event) => event.t_ns <= t) })
    );
  }

  forget(before) {
    this.all = this.all.filter((line) => line.until >= before);
  }
}

export function sentence(line) {
  const { kind, events } = line;
  if (line.length !== events.length) {
    const text = says[kind]?.(events[0], events) ?? filled(TEMPLATES[kind], events),
      authors = [...new Set(events.map(({ data }) => data.author))];
    Object.assign(line, {
      length: events.length,
      text: authors.length === 1 && authors[0] ? `${text} by ${authors[0]}` : text,
    });
  }
  return line.text;
}
