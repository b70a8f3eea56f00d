// Follows one cluster: its events as they happen, and regular looks at what events do not tell (terms, logs, reasons).
//
// A browser has six connections to a server. So of all tabs, one reads the events and one looks at each cluster; the others
// hear of it over a BroadcastChannel. Hidden tabs ask nothing. navigator.locks decides whose turn it is, and is there on
// localhost and over HTTPS only; elsewhere each tab asks for itself.

import { beginningOf } from './beginning.js';
import { ask, request, stream } from '../base/rest.js';
import { watchLoad } from './server_load.js';

const IDLE_MS = 5000, BUSY_MS = 1000, SOON_MS = 60;
const SHARE = 50, MOST_MS = 10_000; // a look that usually takes 10 ms is repeated after 500 ms at the earliest
// A look can also be slow because the server is far away. Unless it is busy, it is asked promptly for a while after an event.
const PROMPT_MS = 700, PROMPT_FOR_MS = 6000;
const ENTRIES = 40;

const turn = (
  name,
  signal,
  use,
) => (navigator.locks ? navigator.locks.request(`raftyard ${name}`, { signal }, use) : use());

/** Calls `tell` with every record of the cluster. Returns its clock, and what ends it. */
export function follow(cluster, tell) {
  const at = `/clusters/${cluster}`;
  let visit = new AbortController();
  let startedAt,
    isSimulated = false,
    known = { at: 0, now_ns: 0 },
    speed = 1,
    pace = 1,
    last = 0,
    lastStats = '',
    isAsking = false,
    heardAt = -Infinity,
    wake = () => {};

  /** The server's clock; simulated time may pass faster, or not at all. A busy server does not reach the speed that was set. */
  const clock = () => known.now_ns + (performance.now() - known.at) * 1e6 * Math.min(speed, pace);
  const setClock = ({ now_ns }) => {
    const at = performance.now();
    if (isSimulated && at > known.at) pace = Math.max(0, (now_ns - known.now_ns) / (at - known.at) / 1e6);
    known = { at, now_ns };
  };

  /** Reads all events after `since`, as one batch. */
  async function readEvents(since) {
    const batch = { since, last: since, events: [], isCut: false };
    for (;;) {
      const { metadata, results } = await ask(`${at}/events?since=${batch.last}&limit=1000`);
      batch.isCut ||= batch.last > 0 && metadata.dropped != null;
      batch.last = metadata.last_seq;
      batch.events.push(...results);
      if (results.length < 1000) return batch;
    }
  }

  const catchUp = async () => hear(await readEvents(last));

  /** A batch from the server or from another tab; what is known already is left out. */
  function hear(batch) {
    if (batch.since > last) return catchUp().catch(() => {});
    if (batch.isCut) again(); // the server had forgotten events before they were read
    const events = batch.events.filter((event) => event.seq > last);
    last = Math.max(last, batch.last);
    const own = events.filter((event) => event.cluster === cluster);
    if (events.some((event) => event.kind.startsWith('cluster-'))) tell([{ kind: 'clusters' }]);
    if (!own.length) return;
    tell(own);
    heardAt = performance.now();
    wake();
  }

  function see(record) {
    if (record.stats.started_at !== startedAt) {
      visible();
      return;
    } // simulated time was turned back
    setClock(record.stats);
    if (record.time && record.time.speed !== speed) { // changed elsewhere
      speed = pace = record.time.speed;
      tell([{ kind: 'time', time: record.time }]);
    }
    const found = JSON.stringify({ ...record.stats, now_ns: 0, last_seq: 0 });
    if (found !== lastStats || Object.keys(record.logs).length) tell([record]);
    lastStats = found;
    tell([{ kind: 'beat' }]);
  }

  async function begin(visit) {
    const { signal } = visit;
    const [stats, time] = await Promise.all([ask(`${at}/stats`, { signal }), ask('/clock', { signal })]);
    setClock(stats);
    speed = pace = time.speed ?? 1;
    isSimulated = time.clock === 'virtual';
    const isNew = stats.started_at !== startedAt;
    const nodes = stats.node_count > stats.nodes.length ? await allNodes(stats.node_count, signal) : [];
    const batch = await readEvents(isNew ? 0 : last);
    signal.throwIfAborted();
    if (isNew) {
      [startedAt, last, lastStats] = [stats.started_at, 0, ''];
      const known = batch.events.filter((event) => event.cluster === cluster && event.seq <= stats.last_seq);
      tell([{
        kind: 'begin',
        t_ns: 0,
        now_ns: stats.now_ns,
        run: isSimulated ? time.seed : startedAt, // Going back in time changes the start, too.
        startedAt: isSimulated ? null : Date.parse(startedAt),
        ...beginningOf(stats, nodes.length ? nodes : stats.nodes, known),
      }]);
    }
    tell([{ kind: 'time', time }]);
    const tabs = new BroadcastChannel('raftyard');
    signal.addEventListener('abort', () => tabs.close());
    tabs.onmessage = (
      { data },
    ) => (data.events
      ? hear(data)
      : data.cluster === cluster && (data.health ? tell([{ kind: 'health', health: data.health }]) : see(data.record)));
    hear(batch);
    if (nodes.length) tell([{ kind: 'nodes', t_ns: stats.now_ns, last_seq: stats.last_seq, results: nodes }]);
    see({ kind: 'seen', t_ns: stats.now_ns, stats, logs: await logs(votersWithLogs(stats), signal) });
    askHealth(tabs, signal);
    await Promise.all([
      turn('events', signal, async () => {
        for await (const events of stream('/events', last, signal)) {
          const batch = { since: last, last: events.at(-1).seq, events, isCut: events[0].seq > last + 1 };
          tabs.postMessage(batch);
          hear(batch);
        }
        throw new Error('the server has ended the stream');
      }),
      turn(`look ${cluster}`, signal, () => keepLooking(tabs, signal)),
    ]);
  }

  /** Whether all is well. Without a leader, the answer takes seconds, so nothing waits for it. */
  async function askHealth(tabs, signal) {
    if (isAsking) return;
    isAsking = true;
    try {
      const health = await ask(`${at}/health`, { signal });
      if (signal.aborted) return;
      tabs.postMessage({ cluster, health });
      tell([{ kind: 'health', health }]);
    } catch ({ status }) {
      if (status >= 500) tell([{ kind: 'health', health: null }]); // The last answer may no longer be true.
    } finally {
      isAsking = false;
    }
  }

  async function allNodes(count, signal) {
    const found = [];
    for (let offset = 0; offset < count; offset += 1000) {
      const part = `limit=1000&offset=${offset}`; // without a leader, the nodes are asked one by one
      found.push(
        ...(await ask(`${at}/load?${part}`, { signal }).catch(() => ask(`${at}/nodes?${part}`, { signal }))).results,
      );
    }
    return found;
  }

  async function keepLooking(tabs, signal) {
    const load = watchLoad();
    heardAt = -Infinity; // the events so far are history
    for (let indexes = '', before = '', quiet = 0, cost = 10;;) {
      const start = performance.now();
      askHealth(tabs, signal);
      const [stats, time] = await Promise.all([
        request(`${at}/stats`, { signal }).then((response) => load.note(response).json()),
        isSimulated && ask('/clock', { signal }),
      ]);
      const voters = votersWithLogs(stats);
      const found = JSON.stringify(voters.map((node) => [node.id, node.last_index, node.commit_index]));
      const record = {
        kind: 'seen',
        t_ns: stats.now_ns,
        stats,
        time,
        logs: found === indexes ? {} : await logs(voters, signal),
      };
      indexes = found;
      tabs.postMessage({ cluster, record });
      see(record);
      quiet = lastStats === before ? quiet + 1 : 0;
      before = lastStats;
      cost = Math.min(performance.now() - start, cost * 1.5); // a single slow one says nothing about the server's work
      const rest = Math.min(SHARE * cost, MOST_MS);
      const usual = Math.max(rest, quiet > 5 && !isSimulated ? IDLE_MS : BUSY_MS);
      const least = Math.max(load.isBusy() ? rest : Math.min(rest, PROMPT_MS), SOON_MS);
      const isPrompt = !load.isBusy() && performance.now() - heardAt < PROMPT_FOR_MS;
      await pause(least, isPrompt ? Math.max(least, PROMPT_MS) : usual, signal);
    }
  }

  const votersWithLogs = (stats) =>
    stats.nodes.map((node) => node.stats).filter((node) => node?.last_index != null && node.state !== 'WORKER').slice(
      0,
      9,
    );

  async function logs(voters, signal) {
    const newest = Math.max(0, ...voters.map((node) => node.last_index));
    if (!newest) return {};
    const { results } = await ask(`${at}/voters?log=${Math.max(1, newest - ENTRIES + 1)}..${newest}`, { signal }).catch(
      () => ({ results: [] }),
    );
    return Object.fromEntries(results.map((node) => [node.id, node.log]));
  }

  /** Until `most` has passed; only until `least` when something happens. */
  function pause(least, most, signal) {
    return new Promise((resolve, reject) => {
      const start = performance.now();
      const stop = () => {
        clearTimeout(timer);
        reject(signal.reason);
      };
      const end = () => {
        signal.removeEventListener('abort', stop);
        resolve();
      };
      let timer = setTimeout(end, most);
      wake = () => {
        wake = () => {};
        clearTimeout(timer);
        timer = setTimeout(end, Math.max(0, least - (performance.now() - start)));
      };
      signal.addEventListener('abort', stop);
    });
  }

  async function visible() {
    visit.abort();
    if (document.hidden) return;
    const mine = visit = new AbortController();
    try {
      await begin(mine);
    } catch (error) {
      if (mine !== visit || mine.signal.aborted) return;
      mine.abort();
      const isRefused = [401, 403].includes(error.status);
      if (isSimulated) startedAt = null; // The server may have restarted, and all simulated runs start at the same time.
      tell([{ kind: isRefused ? 'locked' : 'silent', status: error.status, why: error.status ? error.message : '' }]);
      if (!isRefused) again();
    }
  }

  /** Begins anew in a second, unless something else does so before. */
  function again() {
    const mine = visit;
    setTimeout(() => mine === visit && visible(), 1000);
  }

  document.addEventListener('visibilitychange', visible);
  visible();
  return {
    clock,
    /** Asks the server for its time, which `clock` only estimates. */
    readClock: async () => (await ask(`${at}/events?since=${last}&limit=1`)).metadata.now_ns,
    again: visible,
    setSpeed(value) {
      known = { at: performance.now(), now_ns: clock() };
      [speed, pace] = [value, Math.min(value, 1)];
    },
    end() {
      document.removeEventListener('visibilitychange', visible);
      visit.abort();
      visit = null;
    },
  };
}
