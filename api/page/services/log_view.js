// Draws the logs of a service or a stack, with the tools to search them.

import { h } from '../base/draw.js';
import { isSame, numberOf, withoutColours } from './logs.js';
import { explain } from '../base/rest.js';
import { nameInStack, number, plural } from '../base/words.js';

const PERIODS = [['', 'Any time'], ['900', 'Last 15 minutes'], ['3600', 'Last hour'], ['86400', 'Last 24 hours'], [
  '604800',
  'Last 7 days',
], ['from', 'From a time…']];
const KINDS = [['', 'Output'], ['requests', 'Requests'], ['errors', 'Failed requests']];
const day = new Intl.DateTimeFormat('en-GB', { day: '2-digit', month: 'short' }).format;

export const logsView = (app, replicas = [], hasDomains = true) =>
  h(
    'section',
    { key: 'logs', class: 'logs-of', 'aria-label': 'logs and search' },
    toolsAndLines(app, replicas, hasDomains),
  );

function toolsAndLines({ isSimulated, logs, paint, set }, replicas, hasDomains) {
  if (!logs) {
    return [
      h('h2', { key: 'title' }, 'Logs'),
      h('p', { key: 'none', class: 'empty' }, isSimulated ? 'Simulated replicas have no logs.' : ''),
    ];
  }
  const { found, from, isLoading, isPaused, missed, search } = logs, stack = logs.stack ?? logs.services()[0]?.stack;
  const download = () =>
    logs.save().catch((error) =>
      set({ action: null, isBad: true, said: `The download has failed: ${explain(error)}` })
    );
  const width = Math.max(0, ...found.map((line) => sourceOf(line, stack, logs).length));
  return [
    h(
      'div',
      { key: 'tools', class: 'tools' },
      h('h2', null, 'Logs'),
      (hasDomains || Boolean(logs.kind)) && kindChooser(logs),
      h('input', {
        id: 'search',
        type: 'search',
        placeholder: 'Search',
        'aria-label': 'search the logs',
        autocomplete: 'off',
        ondraw: showing(search),
        oninput: (event) => logs.choose({ search: event.target.value }),
      }),
      periodChooser(logs),
      sourceChooser(logs, replicas),
      search && h('span', { key: 'count', class: 'soft' }, isLoading ? 'Searching…' : plural(found.length, 'line')),
      h('span', { key: 'space', class: 'space' }),
      !from && h('button', {
        key: 'pause',
        onclick: () => {
          logs.pause();
          paint();
        },
        'aria-pressed': String(isPaused),
      }, !isPaused ? 'Pause' : missed > 0 ? `Continue (${number(missed)} new)` : 'Continue'),
      h('button', { key: 'save', onclick: download }, 'Download'),
    ),
    limits(logs),
    h(
      'div',
      {
        key: `lines ${from}`,
        class: 'lines',
        style: { '--source': `${width}ch` },
        tabindex: 0,
        role: 'log',
        'aria-live': 'off',
        'aria-label': 'logs',
        ondraw: from ? null : stayAtEnd,
        onscroll: (event) => {
          event.target.hasLeft = !isAtEnd(event.target);
        },
      },
      found.map((line) => (search || from ? drawLine(line, stack, logs) : plain(line, stack, logs))),
      !found.length && h('p', { class: 'empty' }, whyEmpty(logs)),
    ),
  ];
}

function whyEmpty({ extent, isAwaited, isLoading, isNarrowed, kind }) {
  if (isLoading || (isAwaited && !isNarrowed)) return 'Loading…';
  if (extent.omitted.length) return 'Nothing was found in the logs that could be read.';
  if (kind && !isNarrowed) return kind === 'errors' ? 'No request has failed.' : 'No request has been recorded.';
  return isNarrowed ? 'No line matches.' : 'Nothing has been written yet.';
}

/** What is not shown, and the way there. */
function limits(logs) {
  const { extent: { hasEarlier, hasLater, omitted }, found, left, period } = logs;
  const link = (text, onclick) => h('button', { key: text, class: 'link', onclick }, text);
  const parts = [
    left && link('Back to the search', () => logs.choose(left)),
    hasEarlier &&
    [
      h('span', null, 'Only the latest lines are shown.'),
      link(
        'Show the earliest',
        () => logs.choose({ from: new Date(period ? Date.now() - period * 1000 : 0).toISOString() }),
      ),
    ],
    hasLater && [h('span', null, 'More lines follow.'), link('Show the next', () => logs.continueAfter(found.at(-1)))],
    ...omitted.map((text) => h('span', { class: 'short' }, `Incomplete: ${text}.`)),
  ].filter(Boolean);
  return parts.length > 0 && h('p', { key: 'limits', class: 'limits' }, parts);
}

const showing = (value) => (node) => {
  if (node.value !== value) node.value = value;
};
const asLocalTime = (time) => new Date(time - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

const kindChooser = (logs) =>
  h('select', {
    key: 'kind',
    'aria-label': 'kind of lines',
    ondraw: showing(logs.kind),
    onchange: ({ target }) => logs.show(target.value),
  }, KINDS.map(([value, text]) => h('option', { key: value, value }, text)));

function periodChooser(logs) {
  const { from, period } = logs;
  const choose = ({ target: { value } }) =>
    logs.choose(
      value === 'from' ? { from: new Date(Date.now() - 3_600_000).toISOString() } : { period: value, from: '' },
    );
  const start = from && asLocalTime(new Date(Date.parse(from) ? from : logs.found[0]?.time ?? Date.now()));
  return [
    h(
      'select',
      { key: 'period', 'aria-label': 'period', ondraw: showing(from ? 'from' : period), onchange: choose },
      PERIODS.map(([value, text]) => h('option', { key: value, value }, text)),
    ),
    Boolean(from) &&
    h('input', {
      key: 'from',
      type: 'datetime-local',
      'aria-label': 'start of the period',
      ondraw: (node) => node === document.activeElement || showing(start)(node),
      onchange: ({ target: { value } }) => value && logs.choose({ from: new Date(value).toISOString() }),
    }),
  ];
}

/** Selects one service of a stack, or one replica of a service. The present `replicas` may not be all that have written. */
function sourceChooser(logs, replicas) {
  const { only, stack } = logs, field = stack ? 'service' : 'slot';
  const values = stack
    ? logs.services().map(({ name }) => name).sort()
    : [...new Set([...[...replicas, ...logs.lines].map(numberOf), only.slot].filter(Boolean))].sort((a, b) => a - b);
  const choose = ({ target: { value } }) =>
    logs.choose({ only: value ? { [field]: stack ? value : Number(value) } : {} });
  return (values.length > 1 || field in only) &&
    h(
      'select',
      { key: 'only', 'aria-label': 'logs of', onchange: choose },
      h('option', { value: '', selected: !(field in only) }, stack ? 'All services' : 'All replicas'),
      values.map((value) =>
        h(
          'option',
          { key: value, value, selected: only[field] === value },
          stack ? nameInStack(value, stack) : `Replica ${value}`,
        )
      ),
    );
}

const trees = new WeakMap(); // of each line its tree, as long as nobody searches
function plain(line, stack, logs) {
  const origin = logs.origins.of(line); // it can arrive after the line
  if (trees.get(line)?.origin !== origin) trees.set(line, { origin, tree: drawLine(line, stack, logs) });
  return trees.get(line).tree;
}

/** `web.2 release 4`, or `web.2 v3`. */
const sourceOf = (line, stack, { origins }) => `${nameInStack(line.name, stack)} ${origins.of(line)}`.trim();

function drawLine(line, stack, logs) {
  const { around, search } = logs, clean = withoutColours(line.text), written = new Date(line.time);
  const time = h('time', { datetime: line.time }, `${day(written)} ${written.toTimeString().slice(0, 8)}`);
  const chosen = around && isSame(line, around) &&
    { class: 'chosen', onmake: (node) => requestAnimationFrame(() => node.scrollIntoView({ block: 'center' })) };
  return h(
    'div',
    chosen || null,
    search
      ? h('button', { class: 'link', title: 'Show the surrounding lines', onclick: () => logs.showAround(line) }, time)
      : time,
    h('b', null, sourceOf(line, stack, logs)),
    h('span', line.status >= 500 ? { class: 'bad' } : null, search ? marked(clean, search) : clean || ' '),
  );
}

function marked(text, search) {
  const parts = [], low = text.toLowerCase(), word = search.toLowerCase();
  let at = 0;
  for (let next = low.indexOf(word); next >= 0; next = low.indexOf(word, at)) {
    parts.push(text.slice(at, next), h('mark', null, text.slice(next, next + word.length)));
    at = next + word.length;
  }
  return [...parts, text.slice(at)];
}

const isAtEnd = (node) => node.scrollTop + node.clientHeight >= node.scrollHeight - 30;

/** Keeps the newest line in view, unless somebody has scrolled up to read. */
function stayAtEnd(node) {
  if (!node.hasLeft) node.scrollTop = node.scrollHeight;
}
