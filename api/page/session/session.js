// What a user has done on the page, to be saved as a scenario that does it again.

import { ScenarioWriter } from './scenario.js';
import { readSession, storeSession } from './storage.js';
import { allServices } from '../services/specs.js';

const FILE = 'session.scenario.yaml';
const QUIET_NS = 6e9; // kept after the last event of a pause: a new version needs 5 s to count as working
const MAX_PAUSE_NS = 300e9;

export const RUN_COMMAND = `raftyard scenario run ${FILE} --seeds 100`;

export class Session {
  /** For each action that has succeeded: {action, answer, model, services, t_ns, pause_ns}. `model` is the cluster before
   *  it, and `services` are their descriptions, if some were new. */
  entries = [];
  #seen = new Set(); // names of services
  #run = null; // identifies the run of the server to which the entries belong

  constructor(cluster) {
    this.cluster = cluster;
  }

  /** Continues with the entries from before a reload, if they belong to this `run`, and have not been undone. */
  resume(run, now_ns) {
    const stored = this.entries.length ? null : readSession(this.cluster);
    if (stored?.run === run) this.entries = stored.entries;
    const isRewound = (stored?.run ?? this.#run) === run;
    this.#run = run;
    if (isRewound) this.rewind(now_ns);
  }

  /** Runs `send`, which makes the request of an action, records the action, and returns the answer. */
  async record(action, send, { feed, history }) {
    const model = history.at(Infinity), lastEvent_ns = history.lines.all.at(-1)?.until ?? 0;
    const isKnown = [...model.services.keys()].every((name) => this.#seen.has(name));
    const services = isKnown ? new Map() : await allServices(this.cluster).catch(() => null);
    // The time is read first, so that going back to an event of this action keeps its step.
    const t_ns = await feed.readClock();
    const answer = await send(action);
    if (services) this.#seen = new Set(model.services.keys());

    // The time in which nothing happened is left out, because it would slow down every run of the scenario.
    const previous_ns = this.entries.at(-1)?.t_ns ?? t_ns;
    const busy_ns = Math.max(0, lastEvent_ns - previous_ns);
    const pause_ns = Math.min(t_ns - previous_ns, busy_ns + QUIET_NS, MAX_PAUSE_NS);
    const { says, step, body } = action; // Other parts of the body can contain passwords.
    this.entries.push({ action: { says, step, replicas: body?.replicas }, answer, model, services, t_ns, pause_ns });
    storeSession(this.cluster, { run: this.#run, entries: this.entries });
    return answer;
  }

  /** Forgets what came after the time to which simulated time was turned back. */
  rewind(to_ns) {
    this.entries = this.entries.filter(({ t_ns }) => t_ns <= to_ns);
    this.#seen.clear();
    storeSession(this.cluster, { run: this.#run, entries: this.entries });
  }

  /** Downloads the scenario, and returns the number of actions that it leaves out. `now` is the present model. */
  save(now) {
    const writer = new ScenarioWriter(this.entries);
    const text = writer.text(`a session on ${new Date().toISOString().slice(0, 10)}`, now, RUN_COMMAND);
    const address = URL.createObjectURL(new Blob([text], { type: 'text/yaml' }));
    Object.assign(document.createElement('a'), { href: address, download: FILE }).click();
    URL.revokeObjectURL(address);
    return writer.leftOut;
  }
}
