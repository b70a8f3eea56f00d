// What hosts are called. The server mostly speaks of nodes, but all views except that of nodes and Raft name their hosts.

import { ask } from './rest.js';
import { withNodesRenamed } from './shorten.js';

const REST_MS = 60_000;

export const machinesOf = (cluster) => ask(`/clusters/${cluster}/machines`).then(({ results }) => results);

/** The hostname of a machine. The address is added if another machine has the same one. */
export function nameOf(machine, all) {
  const { hostname, engine, address } = machine;
  if (!hostname) return engine || address;
  return all.some((other) => other !== machine && other.hostname === hostname) ? `${hostname} (${address})` : hostname;
}

export class HostNames {
  /** Changes whenever a name does. */
  version = '';
  #ofNodes = new Map();
  #ofIds = new Map();
  #due = 0;

  /** `changed` is called when there are other names. */
  constructor(cluster, changed) {
    [this.cluster, this.changed] = [cluster, changed];
  }

  /** The host of a node, followed by the node if that host has several. */
  ofNode = (node) => this.#ofNodes.get(node) ?? node;

  ofId = (id) => this.#ofIds.get(id) ?? id;

  inText = (text) => withNodesRenamed(text, this.ofNode);

  /** Headlines and sentences already name hosts. */
  inHealth = (health) => ({
    ...health,
    details: this.inText(health.details),
    problems: health.problems.map((one) => ({ ...one, reason: this.inText(one.reason) })),
  });

  outdate() {
    this.#due = 0;
  }

  async refresh() {
    if (performance.now() < this.#due) return;
    this.#due = performance.now() + REST_MS;
    const all = await machinesOf(this.cluster).catch(() => null);
    if (!all) return this.outdate();
    const label = (
      machine,
      node,
    ) => (machine.nodes.length > 1 ? `${nameOf(machine, all)} (${node})` : nameOf(machine, all));
    this.#ofNodes = new Map(all.flatMap((machine) => machine.nodes.map((node) => [node, label(machine, node)])));
    this.#ofIds = new Map(all.filter(({ engine }) => !engine).map((machine) => [machine.host, nameOf(machine, all)]));
    this.version = [...this.#ofNodes].join();
    return this.changed();
  }
}
