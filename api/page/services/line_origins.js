// Says which release has written a line of a log. Lines only carry the version of their service, which stacks do not show.

import { ask } from '../base/rest.js';

export class LineOrigins {
  #releases = new Map(); // by the service and its version; null while it is unknown

  /** `services` returns those whose lines are shown. `changed` is called when more is known. */
  constructor(cluster, services, changed) {
    Object.assign(this, { cluster, services, changed });
  }

  /** `release 4`, or `v3` outside of a stack. Empty if that is not known, or not yet. */
  of({ service, version }) {
    if (!version) return '';
    if (!this.services().find(({ name }) => name === service)?.stack) return `v${version}`;
    const key = `${service} ${version}`;
    if (!this.#releases.has(key)) {
      this.#releases.set(key, null);
      this.#read(service);
    }
    const release = this.#releases.get(key);
    return release ? `release ${release}` : '';
  }

  async #read(service) {
    const found = await ask(`/clusters/${this.cluster}/services/${encodeURIComponent(service)}`).catch(() => null);
    if (!found) return;
    for (const { version, release } of [found, ...found.earlier ?? []]) {
      this.#releases.set(`${service} ${version}`, release);
    }
    this.changed();
  }
}
