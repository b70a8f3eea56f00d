// The cluster before its first known event. The server only says how it is now, so the events since then are undone.

import { votersIn } from '../base/model.js';

/**
 * Returns the `voters` and `nodes` at that time, and whether its services are known, which they only are for a new
 * cluster. `nodes` are the present ones, and `events` those that `stats` includes.
 */
export function beginningOf(stats, nodes, events) {
  const named = (kind) => events.filter((event) => event.kind === kind).map(({ data }) => data.name);
  const added = new Set(named('node-added')), removed = named('node-removed');
  const gone = removed.map((id) => ({ id }));
  const first = [...nodes, ...gone].filter(({ id }) => !added.has(id));
  const { data: change } = events.find(({ kind }) => kind === 'membership-changed') ?? {};
  // A node joins as a learner, which leaves the voters as they were. Any other change removes one of them.
  const voters = change ? [...change.voters, ...(change.learners.length ? [] : removed.slice(0, 1))] : votersIn(stats);
  return {
    voters: [...new Set(voters)].sort(new Intl.Collator('en', { numeric: true }).compare),
    nodes: first.map(({ id, address, capacity }) => ({ id, address, capacity })),
    // Only the first leader of a new cluster adds itself.
    knowsServices: events.some(({ kind, node, data }) => kind === 'node-added' && node === data.name),
  };
}
