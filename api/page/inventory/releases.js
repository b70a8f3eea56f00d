// The page of a stack: its releases, each with a button that returns to it.

import { h } from '../base/draw.js';
import { changing, historyLink } from '../base/frame.js';
import { Listing } from './listing.js';
import { ask } from '../base/rest.js';
import { cell, heading, row, sheet, titled } from './sheet.js';
import { stateMark } from '../services/states.js';
import { describeBackup, groupChanges, outcomeOf, shortCommit } from '../base/release_words.js';
import { age } from '../base/words.js';

const COLUMNS = [['what', 'Release'], ['who', 'Deployed'], ['changed', 'Changes'], ['how', 'Outcome'], [
  'buttons',
  'Actions',
]];

export class Releases {
  static title = 'releases';
  static keys = [['r', 'roll back to the release']];
  static isSubject = () => true;
  #app;
  #stack;
  #target; // the number of the release to which a rollback returns

  constructor(app, changed, stack) {
    [this.#app, this.#stack] = [app, stack];
    this.listings = [
      new Listing(() => this.#read(), (releases) => (releases[0].outcome === 'in-progress' ? 2 : 30), changed),
    ];
  }

  async #read() {
    const answer = await ask(`/clusters/${this.#app.cluster}/stacks/${encodeURIComponent(this.#stack)}/releases`);
    this.#target = answer.rollback_to;
    return answer.results;
  }

  get items() {
    return this.listings[0].items;
  }

  filters = [['All releases', () => true], ['Worked', ({ outcome }) => outcome === 'worked', '']];

  words(release) {
    return [release.author ?? '', release.commit ?? '', ...groupChanges(release.changes, this.#stack)];
  }

  summary() {
    const link = (view, text) =>
      h('a', { href: `#${this.#app.cluster}/${view}/${encodeURIComponent(this.#stack)}` }, text);
    return [link('logs', 'Logs'), ' · ', link('deploy', 'Change'), ' · ', historyLink(this.#app, 'stack', this.#stack)];
  }

  table(releases) {
    return [
      h('h2', { key: 'stack', class: 'subject' }, h('span', { class: 'soft' }, 'Stack '), this.#stack),
      sheet('releases', COLUMNS, releases.map((release) => this.#row(release))),
    ];
  }

  #row({ number, age_s: since, author, commit, changes, outcome, restores, untested, backups = [] }) {
    const app = this.#app, mark = outcomeOf(outcome), onclick = () => app.ask.rollBackStack(this.#stack, number);
    return row(
      number,
      '',
      heading(`Release ${number}`, restores != null && (restores ? `rollback to ${restores}` : 'rollback')),
      titled(
        'who',
        'Deployed',
        [since != null && `${age(since)} ago`, author && `by ${author}`].filter(Boolean).join(' '),
        commit && h('small', { title: commit }, `commit ${shortCommit(commit)}`),
      ),
      titled(
        'changed',
        'Changes',
        groupChanges(changes, this.#stack).map((line) => h('div', null, line)),
        backups.map((backup) => h('small', null, describeBackup(backup))),
      ),
      cell(
        'how',
        stateMark(mark),
        untested &&
          h('small', null, `not run: ${untested.map((name) => name.slice(this.#stack.length + 1)).join(', ')}`),
        number === this.#target && h('small', null, 'a rollback returns here'),
      ),
      cell(
        'buttons',
        h(
          'button',
          changing(app, { 'data-key': 'r', 'aria-label': `Roll back to release ${number}`, onclick }, this.#stack),
          'Roll back…',
        ),
      ),
    );
  }
}
