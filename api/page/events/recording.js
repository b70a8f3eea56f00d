// A recorded run instead of a server: what `raftyard scenario run` has embedded in this page, or an event log from a file.

const byName = new Intl.Collator('en', { numeric: true }).compare;
const VOTERS = 5; // of a larger cluster, the first nodes vote; events tell of later changes

/** The recording that is part of the page, or null. */
export function embedded() {
  const found = document.getElementById('recording');
  return found && JSON.parse(found.textContent);
}

/** An event log with one event a line: `scenario run --events FILE`, `scenario record FILE`. */
export async function fromFile(file) {
  const text = await file.text();
  const events = text.trim().split('\n').map(readEvent), wrong = events.indexOf(null);
  if (wrong >= 0) {
    const expected = 'expected the output of: raftyard scenario run --events FILE';
    throw new Error(`${file.name}, line ${wrong + 1}, is not an event in JSON; ${expected}`);
  }
  return { title: file.name, told: '', events, messages: [] };
}

function readEvent(line) {
  try {
    const event = JSON.parse(line);
    return typeof event.kind === 'string' && typeof event.t_ns === 'number' && event.data ? event : null;
  } catch {
    return null;
  }
}

export const clustersIn = ({ events }) =>
  [...new Set(events.map((event) => event.cluster).filter((cluster) => cluster != null))].sort(byName);

/** Like follow() in feed.js: tells all records at once. */
export function replay({ events }, cluster, tell) {
  const own = events.filter((event) => event.cluster == null || event.cluster === cluster);
  const nodes = new Set(
    own.flatMap(({ kind, node, data }) => [node, kind === 'node-added' && data.name]).filter(Boolean),
  );
  const voters = [...nodes].sort(byName).slice(0, VOTERS);
  const end = own.at(-1)?.t_ns ?? 0;
  queueMicrotask(() => tell([{ kind: 'begin', t_ns: 0, startedAt: null, voters, knowsServices: true }, ...own]));
  return { clock: () => end, end() {} };
}
