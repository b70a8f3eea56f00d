// What the page allows: what the server's setting PAGE does, and of that, what the token may do. The server checks again.

import { ask } from './rest.js';

const { mode } = document.documentElement.dataset;

export class Rights {
  #caller = { name: '', rights: ['admin'] }; // until the server has answered

  /** `changed` is called once the rights of the token are known. */
  constructor(cluster, changed) {
    [this.cluster, this.changed] = [cluster, changed];
  }

  async load() {
    try {
      this.#caller = await ask('/whoami');
    } catch {
      return;
    } // the page says why, and asks again when it can
    this.changed();
  }

  /** Why the page changes nothing, whatever the token. */
  get #ofPage() {
    if (mode === 'secure') return isSecureContext ? '' : 'open this page with https:// to allow changes';
    return mode === 'full' ? '' : 'start the server with PAGE=full to allow changes';
  }

  /** The stacks of this cluster that the token may deploy. */
  get #stacks() {
    const places = this.#caller.rights.filter((right) => right.startsWith('deploy:')).map((right) =>
      right.slice('deploy:'.length).split('/')
    );
    return places.filter((place) => (place.length > 1 ? place[0] : '0') === this.cluster).map((place) => place.at(-1));
  }

  /** Why something cannot be changed; empty if it can. With `stack`, the right to deploy that stack is enough. */
  whyNot(stack) {
    if (this.#ofPage) return this.#ofPage;
    const { name, rights } = this.#caller, stacks = this.#stacks;
    if (rights.includes('admin') || stacks.includes(stack)) return '';
    return stacks.length
      ? `token ${name} may only deploy ${stacks.join(', ')}`
      : `token ${name} is not allowed to make changes`;
  }

  get isReadOnly() {
    return Boolean(this.#ofPage || (this.whyNot() && !this.#stacks.length));
  }

  /** What the page cannot do, in a line. Empty if it can do everything. */
  get label() {
    return this.whyNot() && `${this.isReadOnly ? 'Read-only' : 'Limited'}: ${this.whyNot()}`;
  }
}
