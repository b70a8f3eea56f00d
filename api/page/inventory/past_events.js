// The history of a cluster: who changed what, when problems began and ended, and why the leader acted.

import { h } from '../base/draw.js';
import { Listing } from './listing.js';
import { ask } from '../base/rest.js';
import { EventLines, sentence } from '../events/sentences.js';
import { failedIn, findReleases } from './release_events.js';
import { failuresIn, findRepeats, summarize } from './repeats.js';
import { cell, heading, nothing, row, sheet, some } from './sheet.js';
import { dateAndTime, number, plural } from '../base/words.js';

const COLUMNS = [['what', 'Time'], ['event', 'Event']];
const PAGE = 1000;
const SUBJECT = /^(service|stack|host)=(.+)/;

const isChange = ({ kind, events }) => Boolean(events?.[0].data.author) || /^(service-(set|removed)|stack-)/.test(kind);
const isProblem = ({ kind, alarms }) => alarms || ['problem-ended', 'node-ready', 'leader-found'].includes(kind);

/** Whether a service was `stopped` or `started`: these are the changes that keep its version. A cron service starts without replicas. */
const switchOf = ({ replicas, version }, last) =>
  version === last?.version && (replicas || last.switched === 'stopped' ? 'started' : 'stopped');

/** Events as lines, newest first. */
function linesOf(events) {
  const lines = new EventLines();
  for (const event of events) lines.add(event);
  return lines.all.reverse();
}

/** One line for events that repeat, at the time of the last. It keeps the key of the first while more are added. */
function foldedLine(series) {
  const { seq, t_ns } = series.at(-1), text = summarize(series, dateAndTime(series[0].time_ms));
  return {
    kind: 'repeats',
    key: `from ${series[0].time_ms} ${series[0].data.service}`,
    seq,
    t_ns,
    text,
    alarms: failuresIn(series).length > 0,
    lines: linesOf(series),
  };
}

/** One line for a release and its updates. Its event is repeated if hosts find more images, so the last one has all changes. */
function releaseLine(series) {
  const announced = series.filter(({ kind }) => kind === 'stack-released'),
    { kind, seq, t_ns, data } = announced[0],
    failed = failedIn(series);
  const text = `${sentence({ kind, events: announced.slice(-1) })}${failed.length ? `: ${some(failed)} failed` : ''}`;
  return {
    kind,
    key: `release ${t_ns} ${data.stack}`,
    seq,
    t_ns,
    text,
    alarms: failed.length > 0,
    lines: linesOf(series.filter((event) => !announced.includes(event))),
  };
}

export class PastEvents {
  static title = 'events';
  static keys = [];
  /** Whether the name in the address selects a service, stack or host, instead of being searched for. */
  static isSubject = (name) => SUBJECT.test(name);
  #app;
  #changed;
  #subject;
  #expanded = new Set(); // the keys of folded lines
  #pages = 1;
  #metadata = {};

  constructor(app, changed, name) {
    [this.#app, this.#changed, this.#subject] = [app, changed, SUBJECT.exec(name)?.slice(1)];
    this.listings = [new Listing(() => this.#readLines(), () => 30, changed)];
  }

  get items() {
    return this.listings[0].items;
  }

  filters = [['All', () => true], ['Changes', isChange, ''], ['Problems', isProblem, ''], [
    'Decisions',
    ({ kind }) => kind === 'decision',
    '',
  ]];

  words(line) {
    return [line, ...line.lines ?? []].map((one) => this.#text(one));
  }

  #text(line) {
    return this.#app.hosts.inText(line.lines ? line.text : sentence(line));
  }

  summary() {
    const { count, is_complete: isComplete } = this.#metadata, older = count - this.#pages * PAGE;
    return [
      !isComplete && 'There is no leader, so events may be missing. ',
      this.#subject &&
      [`Only ${this.#subject.join(' ')}. `, h('a', { href: `#${this.#app.cluster}/history` }, 'Show all'), ' '],
      older > 0 &&
      h('button', {
        type: 'button',
        class: 'link',
        onclick: () => this.#loadOlder(),
      }, `Load older events (${number(older)})`),
    ];
  }

  table(lines) {
    if (!lines.length) {
      return nothing(
        'No events',
        `Changes, problems and decisions${this.#subject ? ` of ${this.#subject.join(' ')}` : ''} appear here.`,
      );
    }
    return sheet('past', COLUMNS, lines.map((line) => this.#rows(line)));
  }

  /** The row of a line, and those of the lines in it if it is expanded. */
  #rows(line, look = '') {
    const { alarms, key, lines, seq, t_ns } = line, isExpanded = this.#expanded.has(key);
    const toggle = () => {
      this.#expanded[isExpanded ? 'delete' : 'add'](key);
      this.#changed();
    };
    const button = lines &&
      h(
        'button',
        { class: 'link', 'aria-expanded': String(isExpanded), onclick: toggle },
        `${isExpanded ? 'Hide' : 'Show'} ${plural(lines.length, 'event')}`,
      );
    return [
      row(
        key ?? seq,
        `${alarms ? 'bad' : ''} ${look}`,
        heading(dateAndTime(t_ns / 1e6)),
        cell('event', this.#text(line), button),
      ),
      isExpanded && lines.map((one) => this.#rows(one, 'inner')),
    ];
  }

  #loadOlder() {
    this.#pages++;
    this.listings[0].outdate();
    this.listings[0].refresh();
  }

  /** Reads the history as lines, newest first. */
  async #readLines() {
    const { hosts } = this.#app, events = [], before = new Map();
    for (let page = 0; page < this.#pages; page++) {
      const query = new URLSearchParams([
        ['limit', PAGE],
        ['offset', page * PAGE],
        ...(this.#subject ? [this.#subject] : []),
      ]);
      const { metadata, results } = await ask(`/clusters/${this.#app.cluster}/history?${query}`);
      this.#metadata = metadata;
      events.push(...results);
    }
    const numbered = events.reverse().map((event, place) => {
      const { kind, data } = event,
        last = before.get(data.service),
        switched = kind === 'service-set' && switchOf(data, last);
      if (kind === 'service-set') before.set(data.service, { ...data, switched });
      if (kind === 'service-removed') before.delete(data.service);
      return {
        ...event,
        seq: this.#metadata.count - events.length + place + 1,
        t_ns: event.time_ms * 1e6,
        was: last?.replicas ?? data.replicas,
        switched,
        data: kind.startsWith('host-') ? { ...data, id: hosts.ofId(data.id) } : data,
      };
    });
    const releases = findReleases(numbered),
      released = new Set(releases.flat()),
      others = numbered.filter((event) => !released.has(event));
    const repeats = findRepeats(others), folded = new Set(repeats.flat());
    return [
      ...linesOf(others.filter((event) => !folded.has(event))),
      ...releases.map(releaseLine),
      ...repeats.map(foldedLine),
    ].sort((a, b) => b.seq - a.seq);
  }
}
