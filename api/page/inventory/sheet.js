// The parts that the lists of hosts, volumes and domains have in common. On a phone, each row becomes a card.

import { h } from '../base/draw.js';
import { changing } from '../base/frame.js';
import { number } from '../base/words.js';

const LIST = new Intl.ListFormat('en-GB'); // without a comma before "and"

/** `a, b and c`, or `a, b and 7 more` if there are more than `most`. */
export const some = (names, most = 4) =>
  LIST.format(names.length > most ? [...names.slice(0, most - 1), `${number(names.length - most + 1)} more`] : names);

/** `columns` are [class, title]. */
export const sheet = (name, columns, rows) =>
  h(
    'div',
    { key: name, class: `sheet ${name}`, role: 'table', 'aria-label': name, tabindex: 0 },
    h(
      'div',
      { key: ' head', role: 'row', class: 'item titles' },
      columns.map(([kind, title]) => h('span', { role: 'columnheader', class: kind }, title)),
    ),
    rows,
  );

export const row = (key, level, ...cells) => h('div', { key, role: 'row', class: `item ${level}` }, cells);
export const cell = (kind, ...content) => h('span', { role: 'cell', class: kind }, content);

/** A cell that shows its title on a phone, where there are no columns. */
export const titled = (kind, title, ...content) =>
  h('span', { role: 'cell', class: kind, 'data-title': title }, content);

/** The first cell. Arrow keys lead from one to the next. */
export const heading = (name, ...below) =>
  h(
    'span',
    { role: 'rowheader', class: 'what' },
    h('b', { class: 'first', tabindex: -1 }, name),
    h('small', null, below),
  );

/** A button that `key` presses while the focus is in its row. Its label also names the `subject`. */
export const button = (app, key, text, subject, onclick) =>
  h(
    'button',
    changing(app, { key: text, 'data-key': key, 'aria-label': `${text.replace('…', '')} ${subject}`, onclick }),
    text,
  );

export const serviceLink = ({ cluster }, name) =>
  h('a', { key: name, href: `#${cluster}/services/${encodeURIComponent(name)}` }, name);

export const nothing = (title, ...text) =>
  h('div', { key: 'nothing', class: 'nothing' }, h('h2', null, title), h('p', null, text));
