// The logs of a service or a stack: followed, searched, paused and saved.

import { ask, lines } from '../base/rest.js';
import { LineOrigins } from './line_origins.js';

const KEPT = 2000, AROUND = 100; // lines
const BEFORE_MS = 600_000; // how far the lines before a match may go back
const AGAIN_MS = 2000, PAUSE_MS = 300; // until another attempt; without a key until all logs are searched
const STREAMS = [1, 2, 3]; // of a browser's six connections to a server, logs take at most these, whatever number of tabs it has
const NOTHING = { lines: [], omitted: [] };

/** Runs `use` if one of these connections is free, and says whether it was. */
async function withConnection(use) {
  const locks = navigator.locks ?? { request: (name, options, run) => run(true) };
  for (const number of STREAMS) {
    if (
      await locks.request(
        `raftyard output ${number}`,
        { ifAvailable: true },
        async (lock) => lock && (await use(), true),
      )
    ) return true;
  }
  return false;
}

const byTime = (a, b) => (a.time < b.time ? -1 : Number(a.time > b.time));

export const withoutColours = (text) => text.replace(/\x1b(\[[0-9;:?]{0,64}[A-Za-z]|\(B)/g, '');

export const isSame = (a, b) => a.time === b.time && a.task === b.task && a.text === b.text;

/** 2 for the replica `web.2`, and for its lines. */
export const numberOf = ({ name }) => (name.includes('@') ? NaN : Number(name.split('.').at(-1)));

export class Logs {
  isAwaited = true; // the first lines may still be on their way
  only = {}; // the `service` of a stack, or the `slot` of a service, whose lines are shown
  kind = ''; // the output of replicas, or else `requests` to domains, or only their `errors`
  search = '';
  period = ''; // in seconds until now
  from = ''; // instead, the time from which lines are read forwards
  around = null; // the line at which that reading begins, with some before it
  left = null; // the search in which it was found
  isPaused = false;
  #latest = NOTHING; // {lines, omitted, hasEarlier} of the logs as they are written
  #found = null; // the same, and hasLater, of what was chosen, once the server has answered
  #shown = []; // while paused, the lines of that moment
  #timer = 0;
  #looking = new AbortController();
  #end = new AbortController();

  /** `services` returns those to follow: one, or all of the `stack`. `changed` is called when there is more. */
  constructor(cluster, stack, services, changed) {
    Object.assign(this, { cluster, stack, services, changed, origins: new LineOrigins(cluster, services, changed) });
    this.#follow();
    setTimeout(() => {
      this.isAwaited = false;
      changed();
    }, AGAIN_MS);
  }

  end() {
    clearTimeout(this.#timer);
    this.#looking.abort();
    this.#end.abort();
  }

  /** Shows another kind of lines, with the same search and period. */
  show(kind) {
    this.end();
    [this.kind, this.isPaused, this.#latest, this.#end] = [kind, false, NOTHING, new AbortController()];
    this.#follow();
    this.choose({});
  }

  get lines() {
    return this.#latest.lines;
  }

  /** One for each service. They are asked one by one, which leaves connections for the rest of the page. */
  #paths(query, { service, slot } = {}) {
    const parameters = new URLSearchParams(
      Object.entries({ ...query, slot, errors: this.kind === 'errors' }).filter(([, value]) => value),
    );
    return (service ? [service] : this.services().map(({ name }) => name)).map((name) =>
      `/clusters/${this.cluster}/services/${encodeURIComponent(name)}/${this.kind ? 'requests' : 'logs'}?${parameters}`
    );
  }

  /** How many lines to read of each replica. */
  get #tail() {
    return Math.min(500, Math.ceil(KEPT / Math.max(1, this.services().reduce((sum, { wanted }) => sum + wanted, 0))));
  }

  async #readLatest(query, only, signal) {
    const answers = [];
    for (const path of this.#paths(query, only)) answers.push(await ask(path, { signal }));
    const all = answers.flatMap(({ results }) => results).sort(byTime);
    const omitted = [...new Set(answers.flatMap(({ metadata }) => metadata.omitted ?? []))];
    return {
      lines: all.slice(-KEPT),
      omitted,
      hasEarlier: all.length > KEPT || answers.some(({ metadata }) => metadata.has_earlier),
    };
  }

  /** The first lines from a time on, or those around a line. It stops reading once it has enough. */
  async #readForwards(signal) {
    const { around, from, only, search } = this, before = [], after = [], omitted = new Set();
    const since = around ? new Date(Date.parse(from) - BEFORE_MS).toISOString() : from;
    for (const path of this.#paths({ since, search, pages: true }, only)) {
      let earlier = [], count = 0, hasBegun = !around;
      for await (const { metadata, results } of pages(path, signal)) {
        for (const omission of metadata.omitted ?? []) omitted.add(omission);
        for (const line of results) {
          hasBegun ||= line.time > around.time || isSame(line, around);
          (hasBegun ? after : earlier).push(line);
          count += hasBegun;
        }
        earlier = earlier.slice(-AROUND);
        if (count > KEPT) break;
      }
      before.push(...earlier);
    }
    return {
      lines: [...before.sort(byTime).slice(-AROUND), ...after.sort(byTime).slice(0, KEPT)],
      omitted: [...omitted],
      hasLater: after.length > KEPT,
    };
  }

  /** A service as it writes. A stack, and tabs for which no connection is left, every two seconds while they are visible. */
  async #follow() {
    const { signal } = this.#end;
    try {
      const wasStreamed = !this.stack && await withConnection(() => this.#stream(signal));
      if (!wasStreamed && !document.hidden) {
        this.#latest = await this.#readLatest({ tail: this.#tail }, {}, signal);
        this.changed();
      }
    } catch (error) {
      // The header says it when the server does not respond; what was found stays.
      if (error.status === 403 && !signal.aborted) {
        this.#latest = { lines: [], omitted: [error.message] };
        this.changed();
        return;
      }
    }
    if (!signal.aborted) setTimeout(() => signal.aborted || this.#follow(), AGAIN_MS);
  }

  async #stream(signal) {
    let latest = NOTHING;
    for await (
      const { metadata, results } of pages(this.#paths({ follow: true, pages: true, tail: this.#tail })[0], signal)
    ) {
      const all = [...latest.lines, ...results],
        { omitted = [] } = metadata,
        isNews = results.length || omitted.length !== latest.omitted.length;
      latest = this.#latest = {
        lines: all.slice(-KEPT),
        omitted,
        hasEarlier: latest.hasEarlier || metadata.has_earlier || all.length > KEPT,
      };
      if (isNews) this.changed();
    }
  }

  pause() {
    [this.isPaused, this.#shown] = [!this.isPaused, this.lines];
  }

  /** Shows only the lines of one source or period, or those with a text: first of those that are here, then of all that are stored. */
  choose(part) {
    Object.assign(this, { around: null, left: null }, part);
    this.#found = null;
    this.#looking.abort();
    clearTimeout(this.#timer);
    if (this.isNarrowed) this.#timer = setTimeout(() => this.#look(), PAUSE_MS);
    this.changed();
  }

  showAround(line) {
    this.choose({ around: line, from: line.time, search: '', left: { search: this.search, from: this.from } });
  }

  continueAfter(line) {
    this.choose({ around: line, from: line.time, left: this.left });
  }

  get isNarrowed() {
    return Boolean(this.search || this.period || this.from || this.only.service || this.only.slot);
  }

  get isLoading() {
    return this.isNarrowed && !this.#found;
  }

  get #since() {
    return this.from || (this.period && `${this.period}s`);
  }

  async #look() {
    const { signal } = this.#looking = new AbortController();
    const reading = this.from
      ? this.#readForwards(signal)
      : this.#readLatest({ search: this.search, since: this.#since, tail: KEPT }, this.only, signal);
    const found = await reading.catch((error) => ({ lines: [], omitted: [error.message] }));
    if (signal.aborted) return;
    this.#found = found;
    this.changed();
  }

  /** {omitted, hasEarlier, hasLater} of the lines that are shown. */
  get extent() {
    return this.isNarrowed ? this.#found ?? NOTHING : this.#latest;
  }

  get found() {
    const stored = this.#found?.lines ?? [];
    if (this.from) return stored;
    const { service, slot } = this.only, text = this.search.toLowerCase();
    const last = stored.at(-1)?.time ?? (this.period && new Date(Date.now() - this.period * 1000).toISOString());
    const isChosen = (line) =>
      (!service || line.service === service) && (!slot || numberOf(line) === slot) &&
      (!text || withoutColours(line.text).toLowerCase().includes(text));
    return [
      ...stored,
      ...(this.isPaused ? this.#shown : this.lines).filter((line) => line.time > last && isChosen(line)),
    ];
  }

  /** How many lines have come since the pause. */
  get missed() {
    return this.isPaused ? this.lines.filter((line) => line.time > (this.#shown.at(-1)?.time ?? '')).length : 0;
  }

  /** Downloads all lines of the chosen source and period. If a request fails, this throws, and there is no file. */
  async save() {
    const { service = this.stack ?? this.services()[0].name, slot } = this.only, rows = [], omitted = new Set();
    for (const path of this.#paths({ tail: 'all', since: this.#since, pages: true }, this.only)) {
      for await (const { metadata, results } of pages(path, this.#end.signal)) {
        for (const line of results) {
          rows.push({
            time: line.time,
            text: `${[line.time, line.name, this.origins.of(line)].filter(Boolean).join(' ')} ${line.text}\n`,
          });
        }
        for (const omission of metadata.omitted ?? []) omitted.add(omission);
      }
    }
    const texts = [
      ...rows.sort(byTime).map(({ text }) => text),
      ...[...omitted].map((omission) => `raftyard: ${omission}\n`),
    ];
    const address = URL.createObjectURL(new Blob(texts, { type: 'text/plain' }));
    Object.assign(document.createElement('a'), { href: address, download: `${service}${slot ? `.${slot}` : ''}.log` })
      .click();
    URL.revokeObjectURL(address);
  }
}

/** The pages of a log. It is an error if the last one has announced more. */
async function* pages(path, signal) {
  let hasMore = false;
  for await (const batch of lines(path, signal)) {
    yield* batch;
    hasMore = batch.at(-1).metadata.has_more;
  }
  if (hasMore) throw new Error('the server has not sent the end of the logs');
}
