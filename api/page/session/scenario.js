// Writes the actions of a session as a scenario file.
//
// The scenario must not fail because it lacks something that the cluster had. So its steps follow what the simulation will
// contain, and catch up with services and cut links that came from elsewhere. An action that cannot be repeated becomes a
// comment.

import { NodeSteps } from './node_steps.js';
import { block, comment, LeftOut, need, Script } from './script.js';
import { ServiceSteps, SETTLE_NS } from './service_steps.js';

const LAG_NS = 1e9; // the model may need this long to show the previous action
const ON_LINKS = ['cut', 'restore', 'isolate', 'heal'];
const ON_VOLUMES = ['backup', 'restore_volume', 'use_volume'];
const PROPERTIES = ['raft', 'at-most-one-leader-per-term', 'no-replica-lost', 'no-replica-twice'];

const verbOf = ({ step }) => Object.keys(step ?? {})[0];
const isSettled = ({ pending, starting, update = 'completed' }) =>
  !pending && !starting && update.endsWith('completed');

export class ScenarioWriter {
  leftOut = 0;
  #script = new Script();
  #cluster;
  #nodes;
  #services;

  /** `entries` are those of a Session. */
  constructor(entries) {
    const [{ model, services }] = entries;
    const hasEngine = entries.some(({ action }) => ON_VOLUMES.includes(verbOf(action)));
    this.#nodes = new NodeSteps(this.#script, model);
    this.#services = new ServiceSteps(this.#script, this.#nodes, hasEngine);
    const [first] = this.#nodes.names.keys(), { capacity = 100 } = model.nodes.get(first);
    this.#cluster = { nodes: this.#nodes.names.size, capacity, one_machine: true, ...(hasEngine && { engine: {} }) };

    this.#script.add('The cluster before the first action');
    this.#nodes.awaitLeader();
    this.#nodes.imitateSettings(model);
    this.#services.createMissing(services);
    this.#nodes.imitateLeader(model);
    this.#nodes.imitateCuts(model);
    for (const entry of entries) this.#repeatAction(entry);
    this.#script.wait(SETTLE_NS);
  }

  /** Returns the file. `now` is the cluster at the end of the session, and `command` runs the file. */
  text(title, now, command) {
    // The simulation need not reach a state that the cluster has not reached.
    const converges = now.isSimulated && !this.leftOut && [...now.services.values()].every(isSettled);
    const always = converges ? [...PROPERTIES, 'converges'] : PROPERTIES;
    const renamed = [...this.#nodes.names].filter(([name, simulated]) => name !== simulated);
    return [
      comment(`Run it with: ${command}`),
      comment('Services have only the fields that a simulation needs: no variables, commands, secrets or domains.'),
      ...renamed.map(([name, simulated]) => comment(`${name} is called ${simulated} here.`)),
      block({ scenario: title, version: 1, cluster: this.#cluster, always }),
      'steps:',
      ...this.#script.items(),
      '',
    ].join('\n');
  }

  #repeatAction(entry) {
    const { action, model, pause_ns, services } = entry, verb = verbOf(action);
    const script = this.#script, nodes = this.#nodes;
    if (pause_ns > LAG_NS) nodes.imitateCuts(model);
    this.#services.createMissing(services);
    // A simulated update is quicker than a real one, and could be over after the same pause.
    if (verb !== 'pause_update' || model.isSimulated) script.wait(pause_ns);
    nodes.imitateLeader(model);
    const position = script.lines.length;
    script.add(action.says);
    try {
      need(verb, 'scenarios have no verb for it');
      if (ON_LINKS.includes(verb)) return nodes.changeLinks(verb, action.step[verb]);
      need(nodes.awaitLeader(), 'the simulated nodes have no majority');
      const addSteps = nodes.verbs[verb] ?? this.#services.verbs[verb];
      addSteps(action.step[verb], entry);
    } catch (error) {
      if (!(error instanceof LeftOut)) throw error;
      script.lines[position] = `Left out, because ${error.message}: ${action.says}`;
      this.leftOut++;
    }
  }
}
