// Keeps the recorded steps of a tab through a reload.

const keyOf = (cluster) => `raftyard-session ${location.pathname} ${cluster}`;

function encode(name, value) {
  if (name === 'logs' && value instanceof Map) return { $map: [] }; // A scenario does not need the Raft log.
  if (value instanceof Map) return { $map: [...value] };
  return value instanceof Set ? { $set: [...value] } : value;
}

function decode(_, value) {
  if (value?.$map) return new Map(value.$map);
  return value?.$set ? new Set(value.$set) : value;
}

export const readSession = (cluster) => JSON.parse(sessionStorage.getItem(keyOf(cluster)), decode);

export function storeSession(cluster, session) {
  try {
    sessionStorage.setItem(keyOf(cluster), JSON.stringify(session, encode));
    removeEventListener('beforeunload', askBeforeLeaving);
  } catch {
    // The steps in a very large cluster exceed the browser's quota.
    sessionStorage.removeItem(keyOf(cluster));
    addEventListener('beforeunload', askBeforeLeaving);
  }
}

const askBeforeLeaving = (event) => event.preventDefault();
