// Finds the events that belong to a release, so that the history has one row for it.

const OF_THE_ENTRY = [
  'service-set',
  'service-update',
  'service-removed',
  'tasks-stopped',
  'stack-set',
  'stack-rolled-back',
];
const OF_THE_UPDATE = [
  'service-update',
  'service-waits',
  'tasks-placed',
  'tasks-stopped',
  'tasks-ended',
  'replica-exited',
  'decision',
  'port-open',
  'domain-open',
];
const MAX_LOOKUP_MS = 60_000; // between a deployment, and the release that it becomes once a host has found a newer image
const MAX_AFTERMATH_MS = 10_000; // after an update, or the start of a new service

const isOfStack = ({ data }, stack) => data.stack === stack || Boolean(data.service?.startsWith(`${stack}_`));

/** A list of events for each release, oldest first: those of its log entry, and of its services until their updates have ended. */
export function findReleases(events) {
  const releases = new Map(), open = new Map(), taken = new Set(); // `open` is by service
  const take = (series, event) => {
    series.push(event);
    taken.add(event);
  };
  events.forEach((event, place) => {
    const { kind, data, time_ms: time } = event;
    if (kind === 'stack-released') {
      const known = releases.get(data.stack) ?? [];
      if (known.at(-1)?.number !== data.release) {
        releases.set(data.stack, [...known, { number: data.release, series: [] }]);
      }
      const { series } = releases.get(data.stack).at(-1);
      for (const earlier of eventsOfEntry(events, place)) if (!taken.has(earlier)) take(series, earlier);
      take(series, event);
      for (const name of data.services) {
        const isUpdated = series.some((other) => other.kind === 'service-update' && other.data.service === name);
        open.set(name, { series, until: isUpdated ? Infinity : time + MAX_AFTERMATH_MS });
      }
      return;
    }
    const update = open.get(data.service);
    if (!update) return;
    const isNextChange = data.author || kind === 'service-set' || data.state === 'updating';
    if (isNextChange || time > update.until) open.delete(data.service);
    else if (OF_THE_UPDATE.includes(kind)) take(update.series, event);
    if (/completed|paused/.test(data.state)) update.until = time + MAX_AFTERMATH_MS;
  });
  return [...releases.values()].flat().map(({ series }) => series);
}

/** The events before that of a release which its deployment has caused. */
function eventsOfEntry(events, place) {
  const { data: { stack }, time_ms: time } = events[place];
  const isPart = (event) =>
    OF_THE_ENTRY.includes(event.kind) && isOfStack(event, stack) &&
    time - event.time_ms <= (event.kind === 'stack-set' ? MAX_LOOKUP_MS : 0);
  let first = place;
  while (first > 0 && isPart(events[first - 1])) first--;
  return events.slice(first, place);
}

/** The services whose updates have failed in such a list. */
export const failedIn = (series) => [
  ...new Set(
    series.filter(({ kind, data }) =>
      kind === 'service-update' && (data.failures > 0 || (data.state === 'rollback_started' && data.message))
    ).map(({ data }) => data.service),
  ),
];
