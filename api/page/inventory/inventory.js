// The views of hosts, data, domains and the history: a list that can be searched and filtered, and keys that act on one of its rows.
//
// Each list has `items`; `listings`, the first of which reads them; `filters` as [text, test, class of the count]; the `words` by which an item is
// found; a `summary`; and its `table`, which is only made again after the list has called `changed`.

import { Domains } from './domains.js';
import { h } from '../base/draw.js';
import { copy } from '../base/frame.js';
import { Hosts } from './hosts.js';
import { PastEvents } from './past_events.js';
import { nothing } from './sheet.js';
import { Releases } from './releases.js';
import { Volumes } from './volumes.js';
import { wide } from '../services/wide.js';
import { number } from '../base/words.js';

/** By the name of the view in the address. */
export const LISTS = { hosts: Hosts, data: Volumes, domains: Domains, history: PastEvents, releases: Releases };

export class InventoryView {
  #app;
  #kind;
  #list;
  #filter = 0;
  #find;
  #drawn = { from: [], tree: null };
  #changes = 0;

  /** `find` is searched for at first. */
  constructor(app, view, find) {
    [this.#app, this.#kind, this.#find] = [app, LISTS[view], LISTS[view].isSubject?.(find) ? '' : find];
    this.#list = new this.#kind(app, () => {
      this.#changes++;
      app.draw();
    }, find);
    this.refresh();
  }

  /** Something has happened that may change the list. */
  outdate() {
    for (const listing of this.#list.listings) listing.outdate();
  }

  refresh() {
    for (const listing of this.#list.listings) listing.refresh();
  }

  // -- keys --------------------------------------------------------------------------------------------------

  press(event) {
    const pressed = [...event.target.closest('.item')?.querySelectorAll('[data-key]') ?? []].find((button) =>
      button.dataset.key === event.key
    );
    if (pressed) pressed.click();
    else this.#keys[event.key]?.();
    return Boolean(pressed ?? this.#keys[event.key]);
  }

  #keys = {
    '/': () => document.getElementById('find')?.focus(),
    a: () => this.#show((this.#filter + 1) % this.#list.filters.length, this.#find),
    n: () => {
      location.hash = `${this.#app.cluster}/deploy`;
    },
    v: () => {
      location.hash = `${this.#app.cluster}/nodes`;
    },
    c: () => copy(this.#app),
    '?': () => this.#app.set({ help: !this.#app.ui.help }),
    ArrowDown: () => this.#walk(1),
    ArrowUp: () => this.#walk(-1),
    Escape: () => {
      if (this.#app.ui.help) return this.#app.set({ help: false });
      document.querySelector('#find')?.form.reset();
      this.#app.ui.said = '';
      return this.#show(0, '');
    },
  };

  #walk(by) {
    const rows = [...document.querySelectorAll('.item:not(.titles)')],
      at = rows.indexOf(document.activeElement.closest('.item'));
    const first = rows[Math.max(0, Math.min(rows.length - 1, at < 0 ? 0 : at + by))]?.querySelector('.first');
    (first?.querySelector('a') ?? first)?.focus();
  }

  #show(filter, find) {
    [this.#filter, this.#find] = [filter, find];
    this.#app.paint();
  }

  // -- the page ----------------------------------------------------------------------------------------------

  draw() {
    const { hosts, rights, ui } = this.#app,
      from = [this.#changes, this.#filter, this.#find, ui.silent, rights.label, hosts.version, this.#app.isSimulated];
    if (from.some((value, i) => value !== this.#drawn.from[i])) {
      this.#drawn = { from, tree: h('main', { key: this.#kind.title, class: 'list' }, this.#main()) };
    }
    const keys = [
      ['/', `find ${this.#kind.title}`],
      ['a', 'the next filter'],
      ['↑ ↓', 'to the previous or next row'],
      ...this.#kind.keys,
      ['n', 'deploy a Compose file'],
      ['v', 'to nodes and Raft'],
      ['c', 'copy the curl command'],
      ['Esc', 'show all again'],
    ];
    return wide(this.#app, this.#drawn.tree, keys);
  }

  #main() {
    const list = this.#list, { items } = list, { error } = list.listings[0], { title } = this.#kind;
    if (!items) return error ? nothing(`The ${title} cannot be listed`, error) : nothing('Loading…');
    const text = this.#find.trim().toLowerCase(),
      matches = (item) => !text || list.words(item).some((word) => word.toLowerCase().includes(text));
    const shown = items.filter(list.filters[this.#filter][1]).filter(matches);
    return [
      items.length > 0 && this.#tools(items),
      error !== '' && !this.#app.ui.silent &&
      h('p', { key: 'error', class: 'hint bad', role: 'status' }, `This is the last known state: ${error}`),
      shown.length || !items.length ? list.table(shown) : h('p', { key: 'none', class: 'empty' }, `No ${title} match.`),
    ];
  }

  #tools(items) {
    const choice = ([text, test, level = 'bad'], i) => {
      const count = items.filter(test).length;
      return h(
        'button',
        {
          type: 'button',
          'aria-pressed': String(i === this.#filter),
          onclick: () => this.#show(i, this.#find),
        },
        text,
        ' ',
        h('b', { class: i && count ? level : '' }, number(count)),
      );
    };
    const label = `Find ${this.#kind.title}`,
      toRows = (event) => {
        event.preventDefault();
        this.#walk(1);
      };
    return h(
      'form',
      { key: 'tools', class: 'tools', onsubmit: toRows },
      h('div', { class: 'choice', role: 'group', 'aria-label': 'what to show' }, this.#list.filters.map(choice)),
      h('input', {
        id: 'find',
        type: 'search',
        autocomplete: 'off',
        placeholder: label,
        'aria-label': label,
        onmake: (node) => {
          node.value = this.#find;
        },
        oninput: (event) => this.#show(this.#filter, event.target.value),
      }),
      h('span', { class: 'soft total' }, this.#list.summary()),
    );
  }
}
