// What a user has done on the page, as a scenario that does it again: raftyard scenario run FILE

import { leaderOf } from '../base/model.js';

const PAUSE_S = 2; // before the first step: the simulated cluster elects its leader and starts the services
const DRAIN_S = 1; // nodes that were drained before are drained at this time
const UNDOES = { activate: 'drain', reconnect: 'isolate' };
const ON_NODES = ['isolate', 'drain', 'transfer', 'cut', 'restore']; // verbs whose argument has names of nodes
const seconds = (ns) => `${(ns / 1e9).toFixed(3)}s`;
const byName = new Intl.Collator('en', { numeric: true }).compare;

export class Session {
  steps = [];
  #start = null;

  /** `model` is the cluster as it was when the user acted, and `specs` are those of its services by name. */
  add({ step }, model, t_ns, specs) {
    if (!step) return;
    if (!this.#start) this.#begin(model, t_ns, specs);
    const at = PAUSE_S * 1e9 + t_ns - this.#start.t_ns;
    const [verb, of] = Object.entries(step)[0];
    const undone = UNDOES[verb] &&
      [...this.#start.drained, ...this.steps].findLast((one) => one.of === of && one.step[UNDOES[verb]] && !one.until);
    if (undone) [undone.until, undone.step.for] = [t_ns, seconds(at - undone.at)];
    else if (verb === 'reconnect') this.#push(t_ns, at, of, 'restore', `${of}-all`);
    // Another node may lead in the simulation. What was done to the leader is done to the leader there.
    else if (verb !== 'activate') {
      this.#push(
        t_ns,
        at,
        of,
        verb,
        ['isolate', 'drain'].includes(verb) && of === leaderOf(model)?.node ? 'leader' : of,
      );
    }
  }

  #push(t_ns, at, of, verb, argument) {
    this.steps.push({ t_ns, at, of, step: { [verb]: argument, at: seconds(at) } });
  }

  #begin(model, t_ns, specs) {
    const names = [...model.nodes.keys()].sort(byName);
    const drained = names.filter((name) => model.nodes.get(name).availability === 'drain').map((name) => ({
      at: DRAIN_S * 1e9,
      of: name,
      step: { drain: name, at: seconds(DRAIN_S * 1e9) },
    }));
    this.#start = { t_ns, names, drained, capacity: model.nodes.get(names[0]).capacity, steps: setup(model, specs) };
  }

  /** Simulated time was turned back: what came later has not happened. */
  rewind(to) {
    this.steps = this.steps.filter(({ t_ns }) => t_ns <= to);
    for (const step of this.steps) {
      if (step.until > to) {
        delete step.until;
        delete step.step.for;
      }
    }
    if (!this.steps.length) this.#start = null;
  }

  /** JSON is YAML, so names need no quoting rules. */
  text(title) {
    const { names, drained, capacity, steps } = this.#start;
    const done = [...steps, ...[...drained, ...this.steps].map(({ step }) => step), { wait: '2s' }];
    return [
      `scenario: ${JSON.stringify(title)}`,
      'version: 1',
      `cluster: {nodes: ${names.length}, capacity: ${capacity}}`,
      'always: [raft, at-most-one-leader-per-term, no-replica-twice]',
      'steps:',
      ...done.map((step) => `  - ${JSON.stringify(renamed(step, names))}`),
      '',
    ].join('\n');
  }
}

/** The nodes of a scenario are node_0, node_1, …; those of the cluster may have other names, or gaps between them. */
function renamed(step, names) {
  const inWords = (text) =>
    text.replace(/[\w.]+/g, (word) => (names.includes(word) ? `node_${names.indexOf(word)}` : word));
  const change = (value) => (Array.isArray(value) ? value.map(inWords) : inWords(value));
  return Object.fromEntries(
    Object.entries(step).map(([verb, value]) => [
      verb,
      ON_NODES.includes(verb)
        ? change(value)
        : verb === 'label'
        ? Object.fromEntries(Object.entries(value).map(([name, labels]) => [inWords(name), labels]))
        : value,
    ]),
  );
}

const JOBS = ['replicated-job', 'global-job', 'cron']; // what they did is done

/** The steps that lead to the cluster in which the user began. */
function setup(model, specs = {}) {
  const services = [...model.services.values()].filter((service) => !JOBS.includes(service.mode))
    .map(({ name, mode, wanted }) => [name, { ...specs[name], ...(mode === 'replicated' && { replicas: wanted }) }]);
  const labels = [...model.nodes.values()].filter((node) => Object.keys(node.labels ?? {}).length).map(
    (node) => [node.name, node.labels],
  );
  const leader = leaderOf(model)?.node, cuts = [...model.cuts].map((cut) => cut.replace(' ', '->'));
  return [
    { eventually: 'leader is not None', within: '10s' },
    leader && { transfer: leader },
    labels.length && { label: Object.fromEntries(labels) },
    services.length && { update: Object.fromEntries(services) },
    cuts.length && { cut: cuts },
  ].filter(Boolean);
}

export function download(name, text) {
  const address = URL.createObjectURL(new Blob([text], { type: 'text/yaml' }));
  Object.assign(document.createElement('a'), { href: address, download: name }).click();
  URL.revokeObjectURL(address);
}
