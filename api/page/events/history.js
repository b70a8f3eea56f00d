// All records of a cluster, and from them the cluster as it was at any time.

import { apply, emptyModel, split, stateOf, votersOf } from '../base/model.js';
import { EventLines } from './sentences.js';

const STRIDE = 200;
const MOST = 50_000; // records; then the older half is forgotten. To isolate one of 5,000 nodes takes 10,000
const COUNTED = /^tasks-/; // a look has counted these replicas already
const SMALL = /^(tasks|service|call|stack|image|replica|cron)-|^committed/; // these do not change how voters are doing

export class History {
  now = emptyModel();
  records = [];
  lines = new EventLines();
  checkpoints = [{ before: 0, model: emptyModel() }];
  lanes = new Map(); // of each voter [since when, its state]
  #visited; // the last answer of at()

  add(record) {
    if (record.kind === 'service-set') record.was = this.now.services.get(record.data.service)?.wanted;
    const seq = record.last_seq ?? record.stats?.last_seq;
    const unseen = seq != null ? this.#since(seq) : [];
    if (unseen.length) record = { ...record, t_ns: Math.min(record.t_ns, unseen[0].t_ns - 1) };
    const isLate = record.t_ns < this.now.t; // a look was quicker than the event, and knows its effect
    if (!isLate || !COUNTED.test(record.kind)) apply(this.now, record);
    for (const event of unseen) if (!COUNTED.test(event.kind)) apply(this.now, event);
    if (!SMALL.test(record.kind)) this.#follow(unseen.length ? this.now.t : record.t_ns, record.data);
    if (isLate) this.#insert(record);
    else this.records.push(record);
    this.lines.add(record);
    const { before } = this.checkpoints.at(-1);
    if (this.records.length - before >= Math.max(STRIDE, this.now.nodes.size / 4)) {
      this.checkpoints.push({ before: this.records.length, model: split(this.now) });
    }
    if (this.records.length > MOST) this.#forget();
  }

  /** The events that a look at the server does not know, because they happened meanwhile. */
  #since(seq) {
    const found = [];
    for (let i = this.records.length - 1; i >= 0 && !(this.records[i].seq <= seq); i--) {
      if (this.records[i].seq) found.push(this.records[i]);
    }
    return found.reverse();
  }

  #insert(record) {
    let place = firstAfter(this.records, record.t_ns);
    if (record.seq && !COUNTED.test(record.kind)) place = this.#moveLooks(place, record);
    this.#put(place, record);
  }

  #put(place, record) {
    this.records.splice(place, 0, record);
    for (const point of this.checkpoints) if (point.before > place) point.before++;
  }

  /** A busy server may date a look later than an event that the look does not know. Then the look was first. */
  #moveLooks(place, { seq, t_ns }) {
    for (let i = place; i < this.records.length; i++) {
      const look = this.records[i];
      if (!(look.stats?.last_seq < seq)) continue;
      this.records.splice(i, 1);
      for (const point of this.checkpoints) if (point.before > i) point.before--;
      this.#put(place++, { ...look, t_ns: t_ns - 1 });
    }
    return place;
  }

  /** Of a link's event, only its two ends can be in another state than before. */
  #follow(t, { source, target } = {}) {
    for (const [name, lane] of this.lanes) {
      const isGone = !this.now.nodes.has(name) || !this.now.voters.includes(name);
      if (isGone && lane.at(-1)?.[1] !== 'gone') lane.push([t, 'gone']);
    }
    for (const name of votersOf(this.now).slice(0, 15)) {
      if (source && name !== source && name !== target) continue;
      if (!this.lanes.has(name)) this.lanes.set(name, []);
      const lane = this.lanes.get(name), state = stateOf(this.now, name);
      if (lane.at(-1)?.[1] !== state) lane.push([t, state]);
    }
  }

  #forget() {
    const kept = this.checkpoints.findIndex(({ before }) => before >= MOST / 2);
    const { before } = this.checkpoints[kept];
    this.records = this.records.slice(before);
    this.checkpoints = this.checkpoints.slice(kept).map((point) => ({ ...point, before: point.before - before }));
    const start = this.records[0]?.t_ns ?? 0;
    this.lines.forget(start);
    for (const [name, lane] of this.lanes) {
      this.lanes.set(
        name,
        lane.filter(([], i) => (lane[i + 1]?.[0] ?? Infinity) >= start),
      );
    }
  }

  /** The cluster as it was at `t`. */
  at(t) {
    const end = firstAfter(this.records, t);
    if (this.#visited?.end !== end || this.#visited.of !== this.records[end - 1]) {
      const point = this.checkpoints.findLast(({ before }) => before <= end);
      const model = this.records.slice(point.before, end).reduce(apply, split(point.model));
      if (!model.knowsServices) model.services = new Map();
      this.#visited = { end, of: this.records[end - 1], model };
    }
    return this.#visited.model;
  }
}

/** The place of the first record that came after `t`. */
function firstAfter(records, t) {
  let low = 0, high = records.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (records[middle].t_ns <= t) low = middle + 1;
    else high = middle;
  }
  return low;
}
