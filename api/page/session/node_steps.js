// The steps of a saved scenario that concern nodes and links.
//
// Steps name their nodes, and the leadership is handed to the node that led in the session. With a word such as `leader`,
// each seed would tell another story.

import { leaderOf, link, votersOf } from '../base/model.js';
import { need, seconds } from './script.js';

const MAX_NODES = 1000, MAX_VOTERS = 5; // of a simulation
const NOTICE_NS = 1.1e9; // a scenario warns of a check that passes within a second of a fault
const byName = new Intl.Collator('en', { numeric: true }).compare;

export class NodeSteps {
  names; // in the scenario, by those in the cluster
  #script;
  #cuts = new Set();
  #leader = null; // the claim that the scenario has imitated
  #hasLeader = false; // whether a step has waited for one since links changed
  #lastFault_ns = -Infinity;
  #created; // how many nodes the scenario has had
  #removed = new Set();
  #drains = []; // those that last: {node, step, since_ns}

  /** `model` is the cluster before the first action. */
  constructor(script, model) {
    const voters = votersOf(model).sort(byName), all = [...model.nodes.keys()].sort(byName);
    const names = [...new Set([...voters, ...all])].slice(0, MAX_NODES);
    this.names = new Map(names.map((name, i) => [name, `node_${i}`]));
    this.#script = script;
    this.#created = names.length;
  }

  /** What each verb adds to the script, for its argument in an action. */
  verbs = {
    transfer: (node) => {
      need(this.#canTransfer(node), 'the simulation may have a leader that cannot reach this node');
      this.#script.add({ transfer: this.nameOf(node) });
      this.#leader = { node };
    },
    add: (_, { answer }) => {
      const name = `node_${this.#created++}`;
      this.names.set(answer.id, name);
      this.#removed.delete(answer.id);
      this.#script.add({ add: name, within: '30s' });
    },
    remove: (node) => {
      this.#script.add({ remove: this.nameOf(node), within: '1m' });
      this.#removed.add(node);
      this.#hasLeader = false;
      if (this.#leader?.node === node) this.#leader = null;
    },
    label: (labels) => {
      const byNode = Object.entries(labels).map(([node, changes]) => [this.nameOf(node), changes]);
      this.#script.add({ label: Object.fromEntries(byNode) });
    },
    drain: (argument) => {
      const node = argument.of ?? argument;
      const step = { drain: argument.of ? { ...argument, of: this.nameOf(node) } : this.nameOf(node) };
      this.#script.add(step);
      this.#lastFault_ns = this.#script.elapsed_ns;
      this.#drains.push({ node, step, since_ns: this.#script.elapsed_ns });
    },
    activate: (node) => {
      const ended = this.#drains.filter((drain) => drain.node === node);
      need(ended.length, 'the node is not drained in the scenario');
      for (const { step, since_ns } of ended) step.for = seconds(this.#script.elapsed_ns - since_ns);
      this.#drains = this.#drains.filter((drain) => drain.node !== node);
      this.#script.add({ log: `the drain of ${this.nameOf(node)} ends` });
    },
  };

  /** Adds steps for the labels and drains that the nodes have in `model`. */
  imitateSettings(model) {
    const nodes = [...this.names.keys()].map((name) => model.nodes.get(name));
    const labelled = nodes.filter(({ labels }) => Object.keys(labels ?? {}).length);
    if (labelled.length) this.verbs.label(Object.fromEntries(labelled.map(({ name, labels }) => [name, labels])));
    for (const { name, availability } of nodes) if (availability === 'drain') this.verbs.drain(name);
  }

  /** Returns the name of a node in the scenario. */
  nameOf(name) {
    need(this.#has(name), `the scenario lacks ${name}`);
    return this.names.get(name);
  }

  #has = (name) => this.names.has(name) && !this.#removed.has(name);

  get #voters() {
    return [...this.names.keys()].filter(this.#has).slice(0, MAX_VOTERS);
  }

  #areLinked = (a, b) => !this.#cuts.has(link(a, b)) && !this.#cuts.has(link(b, a));

  /** The voters that can reach a majority. */
  get #electable() {
    const voters = this.#voters;
    return voters.filter((a) => 2 * voters.filter((b) => this.#areLinked(a, b)).length > voters.length);
  }

  /** Adds a step that waits for a leader with a majority, if one is needed. Returns whether there can be one. */
  awaitLeader() {
    const names = this.#electable.map((name) => `'${this.nameOf(name)}'`);
    if (names.length && !this.#hasLeader) {
      const condition = names.length === this.#voters.length ? 'leader is not None' : `leader in [${names.join(', ')}]`;
      this.#script.wait(this.#lastFault_ns + NOTICE_NS - this.#script.elapsed_ns);
      this.#script.add({ eventually: condition, within: '30s' });
      this.#hasLeader = true;
    }
    return this.#hasLeader;
  }

  /** Whether the leadership can go to a node, whichever node the seed has elected. */
  #canTransfer(node) {
    const electable = this.#electable, leaders = this.#leader ? [this.#leader.node] : electable;
    return electable.includes(node) && leaders.every((leader) => this.#areLinked(leader, node));
  }

  /** Adds a step that makes the leader of `model` lead, unless it does already, or the step could fail. */
  imitateLeader(model) {
    const claim = leaderOf(model);
    if (!claim || (claim.node === this.#leader?.node && (this.#leader.term ?? claim.term) === claim.term)) return;
    this.#leader = null;
    if (!this.#canTransfer(claim.node)) return;
    this.awaitLeader();
    this.verbs.transfer(claim.node);
    this.#leader = claim;
  }

  /** Adds a step on the link between two `ends`, on all links of a single one, or on all links. */
  changeLinks(verb, ends) {
    this.#script.add({ [verb]: ends.map((name) => this.nameOf(name)).join('-') || 'all' });
    const [node, other] = ends, others = other ? [other] : [...this.names.keys()].filter((name) => name !== node);
    const links = node ? others.flatMap((name) => [link(node, name), link(name, node)]) : [...this.#cuts];
    for (const one of links) {
      if (['cut', 'isolate'].includes(verb)) this.#cuts.add(one);
      else this.#cuts.delete(one);
    }
    this.#noteLinkChange();
  }

  #noteLinkChange() {
    this.#hasLeader = false;
    this.#lastFault_ns = this.#script.elapsed_ns;
    if (!this.#electable.includes(this.#leader?.node)) this.#leader = null;
  }

  /** Adds steps for the links that were cut or restored elsewhere. */
  imitateCuts(model) {
    const cuts = [...model.cuts].filter((cut) => cut.split(' ').every(this.#has));
    const changes = {
      cut: cuts.filter((cut) => !this.#cuts.has(cut)),
      restore: [...this.#cuts].filter((cut) => !model.cuts.has(cut)),
    };
    changes.restore = changes.restore.filter((cut) => cut.split(' ').every(this.#has));
    this.#cuts = new Set(cuts);
    for (const [verb, links] of Object.entries(changes)) {
      if (!links.length) continue;
      this.#script.add({ [verb]: links.map((one) => one.split(' ').map((name) => this.nameOf(name)).join('->')) });
      this.#noteLinkChange();
    }
  }
}
