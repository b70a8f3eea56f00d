// Finds what repeats in the history: a service that keeps crashing, or runs every minute, would hide everything else.

import { plural } from '../base/words.js';

const COUNTED = ['replica-exited', 'cron-run'];
const ROUTINE = [...COUNTED, 'tasks-placed', 'tasks-ended', 'decision', 'service-waits', 'cron-left-out'];
const MAX_GAP_MS = 90 * 60_000;

const ofKind = (events, kind) => events.filter((event) => event.kind === kind);
const isCounted = ({ kind }) => COUNTED.includes(kind);
const canBeLast = (event) => isCounted(event) || event.kind === 'tasks-ended';

/** Lists of events, oldest first, each from the first to the last exit or run of a service to which nothing else happened meanwhile. */
export function findRepeats(events) {
  const all = [], open = new Map(); // by service
  for (const event of events) {
    const { kind, data: { service }, time_ms: time } = event;
    if (!service || kind.startsWith('problem-')) continue;
    if (!ROUTINE.includes(kind) || time - open.get(service)?.at(-1).time_ms > MAX_GAP_MS) open.delete(service);
    if (isCounted(event) && !open.has(service)) all.push(open.set(service, []).get(service));
    open.get(service)?.push(event);
  }
  return all.map((series) => series.slice(0, series.findLastIndex(canBeLast) + 1)).filter((series) =>
    COUNTED.some((kind) => ofKind(series, kind).length > 1)
  );
}

export const failuresIn = (series) => ofKind(series, 'replica-exited').filter(({ data }) => data.exit_code !== 0);

/** One sentence for such a list. `since` is the time of its first event, in words. */
export function summarize(series, since) {
  const { service } = series[0].data,
    runs = ofKind(series, 'cron-run'),
    exits = ofKind(series, 'replica-exited'),
    failures = failuresIn(series);
  if (runs.length > 1) {
    return `${plural(runs.length, 'run')} of ${service} started since ${since}${
      failures.length ? `, with ${plural(failures.length, 'failure')}` : ''
    }`;
  }
  const code = exits.at(-1).data.exit_code;
  return `Replicas of ${service} exited ${plural(exits.length, 'time')} since ${since}${
    code == null ? '' : `, most recently with code ${code}`
  }`;
}
