// A list of the server, which is read again while it is shown: soon after something has happened, and otherwise rarely.

import { ask } from '../base/rest.js';

const PAGE = 1000;

/** All pages of a list. */
export async function all(path, query = '') {
  const found = [];
  for (let offset = 0, count = 1; offset < count; offset += PAGE) {
    const { metadata, results } = await ask(`${path}?limit=${PAGE}&offset=${offset}${query}`);
    count = metadata.count;
    found.push(...results);
  }
  return found;
}

export class Listing {
  /** Null until the first answer. */
  items = null;
  /** Why the last request has failed. The items are those from before. */
  error = '';
  #due = 0;
  #isAsking = false;

  /** `read` returns the items, `restS` for how many seconds they are good, and `changed` is called after each answer. */
  constructor(read, restS, changed) {
    [this.read, this.restS, this.changed] = [read, restS, changed];
  }

  outdate() {
    this.#due = 0;
  }

  async refresh() {
    if (this.#isAsking || performance.now() < this.#due) return;
    [this.#isAsking, this.#due] = [true, Infinity];
    try {
      [this.items, this.error] = [await this.read(), ''];
    } catch (error) {
      this.error = error.message;
    }
    this.#due = Math.min(this.#due, performance.now() + (this.error ? 0 : 1000 * this.restS(this.items))); // it may have been outdated meanwhile
    this.#isAsking = false;
    this.changed();
  }
}
