// What services run, and since when: their specs, which are read again when a version changes.

import { h } from '../base/draw.js';
import { ask } from '../base/rest.js';
import { age } from '../base/words.js';

const PAGE = 1000;
const NONE = {};
const NOWHERE = [];

/** All services of a cluster, by name. */
export async function allServices(cluster) {
  const found = new Map();
  for (let offset = 0, count = 1; offset < count; offset += PAGE) {
    const { metadata, results } = await ask(`/clusters/${cluster}/services?limit=${PAGE}&offset=${offset}`);
    count = metadata.count;
    for (const service of results) found.set(service.name, service);
  }
  return found;
}

export class Specs {
  #found = new Map();
  #versions = ''; // of which these are the specs
  #isAsking = false;
  #at = 0;

  /** `changed` is called when there are others. */
  constructor(cluster, changed) {
    [this.cluster, this.changed] = [cluster, changed];
  }

  of(service) {
    return this.#found.get(service)?.spec ?? NONE;
  }

  portsOf(service) {
    return this.#found.get(service)?.published_ports ?? NOWHERE;
  }

  domainsOf(service) {
    return this.#found.get(service)?.domains ?? NOWHERE;
  }

  /** How long a service has had its version, in words. */
  ageOf(service) {
    const since = this.#found.get(service)?.version_age_s;
    return since == null ? '' : age(since + (performance.now() - this.#at) / 1000);
  }

  async refresh({ services }) {
    const versions = [...services.values()].map(({ name, version }) => `${name} ${version}`).join('\n');
    if (versions === this.#versions || this.#isAsking) return;
    this.#isAsking = true;
    try {
      this.#found = await allServices(this.cluster);
      [this.#versions, this.#at] = [versions, performance.now()];
      this.changed();
    } catch { /* The header says it when the server does not respond; what was found stays. */ }
    this.#isAsking = false;
  }
}

/** What a service runs, in a line. */
export const runsWhat = (spec) =>
  spec.image || [spec.command ?? []].flat().join(' ') || (spec.cluster ? 'a nested cluster' : '');

/** `0.0.0.0:8080 → 80/tcp (proxy)`, or with `isShort` without the port in the replica. */
export function portText({ address, published, target, protocol, publisher, is_closed: isClosed }, isShort = false) {
  if (isClosed) return `${target}/${protocol} (closed)`;
  const inside = isShort ? (protocol === 'tcp' ? '' : `/${protocol}`) : ` → ${target}/${protocol}`;
  return `${inUrl(address)}:${published || 'any'}${inside} (${publisher === 'docker' ? 'Docker' : publisher})`;
}

const inUrl = (address) => (address.includes(':') ? `[${address}]` : address);
const isLoopback = (host) => /^(127\.|\[?::1\]?$|localhost$)/.test(host);

/** Published ports, as links if they answer where this page was loaded. */
export function portLinks(ports = [], isOpen = true, isShort = false) {
  return ports.map((port) => {
    const { address, published, protocol } = port, title = portText(port), text = portText(port, isShort);
    const isReached = isOpen && published && protocol === 'tcp' && !port.is_closed &&
      (!isLoopback(address) || isLoopback(location.hostname));
    const host = ['0.0.0.0', '::', '127.0.0.1'].includes(address) ? location.hostname : inUrl(address);
    return isReached
      ? h('a', {
        key: title,
        title,
        class: 'port',
        href: `http://${host}:${published}/`,
        target: '_blank',
        rel: 'noreferrer',
      }, text)
      : h('span', { key: title, title, class: 'port' }, text);
  });
}

/** The domains of a service as links. Those that do not answer are only text. */
export function domainLinks(domains = [], isOpen = true) {
  return domains.map(({ url, problem }) => {
    const name = url.replace('https://', '');
    return isOpen && !problem
      ? h('a', { key: url, class: 'port', href: url, target: '_blank', rel: 'noreferrer' }, name)
      : h('span', { key: url, class: 'port' }, name);
  });
}
