// The view of services: all of them, the cluster's problems, one of them, the logs of a stack, or a Compose file to deploy.

import { deployView } from './deploy.js';
import { h } from '../base/draw.js';
import { copy, historyLink } from '../base/frame.js';
import { logsView } from './log_view.js';
import { levelOf, problemsByService, severe } from '../problems/problems.js';
import { remedy } from '../problems/remedies.js';
import { serviceView } from './service.js';
import { serviceList } from './service_list.js';
import { wide } from './wide.js';
import { bytes, cores, number, plural } from '../base/words.js';

const KEYS = [
  ['/', 'find a service, or search the logs'],
  ['↑ ↓', 'to the previous or next service'],
  ['Enter', 'open it'],
  ['a', 'all problems, or all services'],
  ['n', 'deploy a Compose file'],
  ['s', 'scale the service'],
  ['v', 'to nodes and Raft'],
  ['c', 'copy the curl command'],
  ['Esc', 'back to all services'],
];

const field = (id) => document.getElementById(id);

export class ServicesView {
  #app;

  constructor(app) {
    this.#app = app;
  }

  // -- keys --------------------------------------------------------------------------------------------------

  press(event) {
    if ([' ', 'Enter'].includes(event.key) && event.target.closest('a, button, summary')) return false; // these are its own
    if (!this.#keys[event.key] || (event.key.startsWith('Arrow') && event.target.closest('.lines, .scroll'))) {
      return false;
    }
    this.#keys[event.key]();
    return true;
  }

  #keys = {
    '/': () => (field('search') ?? field('find'))?.focus(),
    a: () => !this.#app.ui.service && this.#app.set({ onlyProblems: !this.#app.ui.onlyProblems }),
    n: () => this.#go('deploy'),
    s: () => field('wanted')?.select(),
    v: () => this.#go('nodes'),
    c: () => copy(this.#app),
    '?': () => this.#app.set({ help: !this.#app.ui.help }),
    ArrowDown: () => this.#walk(1),
    ArrowUp: () => this.#walk(-1),
    Escape: () => {
      const { set, ui } = this.#app;
      if (ui.help) return set({ help: false });
      if (this.#isAboutOne) return this.#go('services');
      if (field('find')) field('find').value = '';
      return set({ onlyProblems: false, find: '', said: '' });
    },
  };

  #go(view) {
    location.hash = `${this.#app.cluster}/${view}`;
  }

  /** From row to row; Enter follows the link. */
  #walk(by) {
    const all = [...document.querySelectorAll('.row .to')], at = all.indexOf(document.activeElement);
    all[Math.max(0, Math.min(all.length - 1, at < 0 ? 0 : at + by))]?.focus();
  }

  // -- the page ----------------------------------------------------------------------------------------------

  draw() {
    const { ui } = this.#app, main = this.#main(ui.silent ? [] : severe(ui.health), problemsByService(ui.health));
    return wide(this.#app, main, KEYS, this.#isAboutOne);
  }

  get #isAboutOne() {
    const { service, stack, view } = this.#app.ui;
    return Boolean(service || stack) || view === 'deploy';
  }

  #main(found, problems) {
    const app = this.#app, { now, ui: { service: name, stack, view } } = app, service = now.services.get(name);
    if (view === 'deploy') return h('main', { key: 'deploy', class: 'deploy' }, deployView(app));
    if (stack) return h('main', { key: `logs ${stack}`, class: 'stack-logs' }, this.#logsOf(stack));
    if (service) {
      return h(
        'main',
        { key: `service ${name}`, class: 'service-page' },
        serviceView(app, service, problems.get(name)),
      );
    }
    if (name) {
      return h(
        'main',
        { key: 'gone' },
        h('p', { class: 'empty' }, now.services.size ? `There is no service ${name}.` : 'Loading…'),
      );
    }
    return h(
      'main',
      { key: 'list', class: 'list' },
      now.services.size || found.length ? this.#list(found, problems) : this.#nothing(),
    );
  }

  #logsOf(stack) {
    const app = this.#app, exists = [...app.now.services.values()].some((one) => one.stack === stack);
    if (!exists) return h('p', { class: 'empty' }, app.ui.health ? `There is no stack ${stack}.` : 'Loading…');
    return [
      h(
        'div',
        { key: 'title', class: 'title' },
        h(
          'nav',
          { 'aria-label': 'path' },
          h('a', { href: `#${app.cluster}/services` }, 'Services'),
          ' · ',
          h('a', { href: `#${app.cluster}/releases/${encodeURIComponent(stack)}` }, 'Releases'),
          ' · ',
          historyLink(app, 'stack', stack),
        ),
        h('h2', null, h('span', { class: 'soft' }, 'Stack '), stack),
      ),
      logsView(app),
    ];
  }

  #list(found, problems) {
    const { now, set, ui } = this.#app;
    const choose = (onlyProblems, text, count) =>
      h(
        'button',
        { 'aria-pressed': String(ui.onlyProblems === onlyProblems), onclick: () => set({ onlyProblems }) },
        text,
        ' ',
        h('b', { class: onlyProblems && count ? 'bad' : '' }, number(count)),
      );
    const find = {
      placeholder: 'Find a service, image or state',
      'aria-label': 'find a service, image or state',
      oninput: (event) => set({ find: event.target.value }),
    };
    return [
      h(
        'div',
        { key: 'tools', class: 'tools' },
        h(
          'div',
          { class: 'choice', role: 'group', 'aria-label': 'what to show' },
          choose(false, 'All services', now.services.size),
          choose(true, 'Problems', found.length),
        ),
        !ui.onlyProblems &&
          h('input', {
            key: 'find',
            id: 'find',
            type: 'search',
            autocomplete: 'off',
            onmake: (node) => {
              node.value = ui.find;
            },
            ...find,
          }),
        h('span', { class: 'soft total' }, totals([...now.services.values()])),
      ),
      ui.onlyProblems ? this.#problems(found) : serviceList(this.#app, problems),
    ];
  }

  /** Each problem with its reason, the last output, and what helps. */
  #problems(found) {
    return h(
      'ul',
      { key: 'problems', class: 'troubles', 'aria-label': 'problems' },
      found.map((one) =>
        h(
          'li',
          { key: `${one.kind} ${one.service ?? one.cluster ?? ''} ${one.sentence}`, class: levelOf(one) },
          h(
            'div',
            null,
            h('strong', null, one.sentence),
            ' ',
            h('span', null, one.reason),
            one.command && h('code', null, one.command),
            one.output && h('pre', null, one.output),
          ),
          h('div', { class: 'actions' }, remedy(this.#app, one)),
        )
      ),
      !found.length && h('li', { key: ' none', class: 'empty' }, 'Nothing needs attention.'),
    );
  }

  #nothing() {
    if (this.#app.ui.health == null) return h('div', { key: 'loading', class: 'nothing' }, h('h2', null, 'Loading…'));
    return h(
      'div',
      { key: 'nothing', class: 'nothing' },
      h('h2', null, 'Nothing is deployed yet'),
      h('p', null, 'Paste a Compose file, see what would happen, and deploy it.'),
      h('a', { class: 'button primary', href: `#${this.#app.cluster}/deploy` }, 'Deploy'),
    );
  }
}

/** `15 replicas · 180 % CPU · 5.0 GiB` */
function totals(services) {
  const sum = (of) => services.reduce((total, service) => total + (of(service) ?? 0), 0),
    has = (name) => services.some(({ usage }) => usage?.[name]);
  return [
    plural(sum(({ runs, starting }) => runs - starting), 'replica'),
    has('cpu_milli') && `${cores(sum(({ usage }) => usage?.cpu_milli?.total))} CPU`,
    has('memory_mib') && bytes(sum(({ usage }) => usage?.memory_mib?.total)),
  ].filter(Boolean).join(' · ');
}
