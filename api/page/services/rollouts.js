// Follows a change until the server says that it has succeeded or failed.

import { ask } from '../base/rest.js';

const PAUSE = 400; // ms between questions

/** Calls `show` with each verdict on the change that had this response, for as long as `isWanted()`. */
export async function followRollout(cluster, changed, isWanted, show) {
  const services = (changed.services ?? [changed]).map(({ name, version }) => ({
    name,
    version,
    log_index: changed.log_index,
  }));
  while (isWanted()) {
    // During an election there is no answer, but the change is already in the log.
    const rollout = await ask(`/clusters/${cluster}/rollout`, { method: 'POST', body: { services } })
      .catch(({ message, status }) => status < 500 && { state: 'unknown', is_final: true, message, services: [] });
    if (rollout && isWanted()) show(rollout);
    if (rollout.is_final) return;
    await new Promise((resolve) => setTimeout(resolve, PAUSE));
  }
}
