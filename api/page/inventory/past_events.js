// The history of a cluster: who changed what, when problems began and ended, and why the leader acted.

import {h} from '../base/draw.js';
import {Listing} from './listing.js';
import {ask} from '../base/rest.js';
import {EventLines, sentence} from '../events/sentences.js';
import {cell, heading, nothing, row, sheet} from './sheet.js';
import {number} from '../base/words.js';

const COLUMNS = [['what', 'Time'], ['event', 'Event']];
const PAGE = 1000;
const SUBJECT = /^(service|stack|host)=(.+)/;
const TIME = new Intl.DateTimeFormat('en-GB', {dateStyle: 'medium', timeStyle: 'medium'});

const isChange = ({kind, events}) => Boolean(events[0].data.author) || /^(service-(set|removed)|stack-)/.test(kind);
const isProblem = ({kind, alarms}) => alarms || ['problem-ended', 'node-ready', 'leader-found'].includes(kind);

export class PastEvents {
  static title = 'events';
  static keys = [];
  /** Whether the name in the address selects a service, stack or host, instead of being searched for. */
  static isSubject = name => SUBJECT.test(name);
  #app;
  #subject;
  #pages = 1;
  #metadata = {};

  constructor(app, changed, name) {
    [this.#app, this.#subject] = [app, SUBJECT.exec(name)?.slice(1)];
    this.listings = [new Listing(() => this.#readLines(), () => 30, changed)];
  }

  filters = [['All', () => true], ['Changes', isChange, ''], ['Problems', isProblem, ''], ['Decisions', ({kind}) => kind === 'decision', '']];

  words(line) { return [sentence(line)]; }

  summary() {
    const {count, is_complete: isComplete} = this.#metadata, older = count - this.#pages * PAGE;
    return [
      !isComplete && 'There is no leader, so events may be missing. ',
      this.#subject && [`Only ${this.#subject.join(' ')}. `, h('a', {href: `#${this.#app.cluster}/history`}, 'Show all'), ' '],
      older > 0 && h('button', {type: 'button', class: 'link', onclick: () => this.#loadOlder()}, `Load older events (${number(older)})`),
    ];
  }

  table(lines) {
    if (!lines.length) return nothing('No events', `Changes, problems and decisions${this.#subject ? ` of ${this.#subject.join(' ')}` : ''} appear here.`);
    return sheet('past', COLUMNS, lines.map(line => row(line.seq, line.alarms ? 'bad' : '', heading(TIME.format(line.t_ns / 1e6)), cell('event', sentence(line)))));
  }

  #loadOlder() {
    this.#pages++;
    this.listings[0].outdate();
    this.listings[0].refresh();
  }

  /** Reads the history as lines, newest first. */
  async #readLines() {
    const events = [], lines = new EventLines(), replicas = new Map();
    for (let page = 0; page < this.#pages; page++) {
      const query = new URLSearchParams([['limit', PAGE], ['offset', page * PAGE], ...(this.#subject ? [this.#subject] : [])]);
      const {metadata, results} = await ask(`/clusters/${this.#app.cluster}/history?${query}`);
      this.#metadata = metadata;
      events.push(...results);
    }
    events.reverse().forEach((event, place) => {
      const {kind, data} = event;
      lines.add({...event, seq: this.#metadata.count - events.length + place + 1, t_ns: event.time_ms * 1e6, was: replicas.get(data.service) ?? data.replicas});
      if (kind === 'service-set') replicas.set(data.service, data.replicas);
    });
    return lines.all.reverse();
  }
}
