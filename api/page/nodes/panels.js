// Services, the Raft log and events: the panels beside the drawing.

import { h, memo } from '../base/draw.js';
import { leaderOf, votersOf } from '../base/model.js';
import { problemsByService } from '../problems/problems.js';
import { icon } from './yard.js';
import { sentence } from '../events/sentences.js';
import { stateMark, stateOf } from '../services/states.js';
import { clock, fitted, isUpdating, labelWidth, number, plural, why } from '../base/words.js';

export const SHOWN = 200;
const byName = new Intl.Collator('en', { numeric: true }).compare;

/** Services of a stack stay together. */
const groupOf = (service) => service.stack ?? service.name;

const HOW_TO_DEPLOY = {
  full: ' yet. To add a service of your own, enter its name below.',
  'read-only': ' yet. Enter a name below, and run the command that appears there.',
};

export const services = (model, ui, act, mode) =>
  serviceList(model.edits, model, ui.service, act, mode, mode === 'past' ? null : ui.health);
let order = []; // names as they were drawn last: to sort what is nearly sorted is quick
const serviceList = memo((_, model, selected, act, mode, health) => {
  const waits = new Set([...model.services.values()].filter((service) => service.pending).map(groupOf));
  const all = [...new Set([...order, ...model.services.keys()])].map((name) => model.services.get(name)).filter(Boolean)
    .sort((a, b) =>
      waits.has(groupOf(b)) - waits.has(groupOf(a)) || byName(groupOf(a), groupOf(b)) || byName(a.name, b.name)
    );
  order = all.map((service) => service.name);
  if (!model.knowsServices && mode === 'past') {
    return h('p', { class: 'empty' }, 'The services are only known from the time when this page was opened.');
  }
  if (!all.length) return h('p', { class: 'empty' }, `Nothing is deployed${HOW_TO_DEPLOY[mode] ?? '.'}`);
  const problems = problemsByService(health);
  const longest = Math.max(...all.slice(0, SHOWN).map(({ name }) => name.length));
  return h(
    'ul',
    { class: 'services', style: { '--name': `${longest}ch` } },
    all.length > SHOWN &&
      h('li', { key: ' more', class: 'empty' }, `${SHOWN} of ${number(all.length)} services, pending ones first`),
    all.slice(0, SHOWN).map((
      service,
      i,
    ) => [
      service.stack && service.stack !== all[i - 1]?.stack &&
      h('li', { key: ` stack ${service.stack}`, class: 'stack' }, `Stack ${service.stack}`),
      h(
        'li',
        { key: service.name, class: service.stack ? 'member' : '' },
        h(
          'button',
          {
            class: `service ${service.pending ? 'warn' : ''}`,
            'aria-pressed': String(selected === service.name),
            onclick: () => act.pick({ service: service.name }),
          },
          icon(service),
          h('span', { class: 'name' }, service.name),
          ' ',
          h(
            'span',
            { class: 'count' },
            h('b', null, number(service.runs - service.starting)),
            ` of ${number(service.wanted)}`,
          ),
          ' ',
          h('span', { class: 'why' }, note(service, problems.get(service.name), model)),
        ),
      ),
    ]),
  );
});

function note(service, problem, model) {
  if (service.pending) return `${number(service.pending)} pending: ${why(service)}`;
  if (service.starting) return `${number(service.starting)} starting`;
  if (isUpdating(service)) return service.version ? `being updated to version ${service.version}` : 'being updated';
  const remarks = [
    service.runtime === 'simulated' && !model.isSimulated && 'simulated',
    service.mode !== 'replicated' && service.mode,
    service.givenUp > 0 && `${plural(service.givenUp, 'replica')} not restarted`,
  ].filter(Boolean).join(', ');
  // Without a leader, nobody knows which replicas run.
  return [leaderOf(model) && [stateMark(stateOf(service, problem)), ' '], remarks];
}

const HOUSEKEEPING = new Set(['PassTime', 'ReportNodes', 'ReportTasks', 'Told', 'no-op']);

/** A row for each voter, a column for each index. */
export const raftLog = (model, { width }) => logRows(model.edits, model, width);
const logRows = memo((_, model, width) => {
  const voters = votersOf(model).slice(0, 9);
  const known = voters.filter((name) => model.logs.get(name)?.length);
  if (!width || !known.length) {
    return h(
      'p',
      { class: 'empty' },
      voters.length ? 'Log entries are known only from the time when this page was opened.' : '',
    );
  }
  const left = labelWidth(voters, width), right = 52, cell = 15, row = 17, top = 15;
  const columns = Math.max(6, Math.floor((width - left - right) / cell));
  const newest = Math.max(...known.map((name) => model.logs.get(name).at(-1).index));
  const first = Math.max(1, newest - columns + 1);
  const x = (index) => left + (index - first) * cell;
  const longest = known.map((name) => model.logs.get(name)).reduce((a, b) => (b.at(-1).index > a.at(-1).index ? b : a));
  const leader = leaderOf(model);
  const terms = longest.filter((entry, i) =>
    entry.index >= first && (entry.index === first || entry.term !== longest[i - 1]?.term)
  );
  return h(
    'svg',
    { width, height: top + voters.length * row + 4, role: 'img', 'aria-label': 'log entries of each voter' },
    terms.length > 1 &&
      terms.filter((entry, i) => !terms[i + 1] || terms[i + 1].index - entry.index > 3).map((entry) =>
        h('text', { class: 'term', x: x(entry.index) + 1, y: 10 }, `term ${entry.term}`)
      ),
    voters.map((name, i) => {
      const y = top + i * row;
      // Events tell of the leader's commits before its entries are known, and do not tell of the others': all are shown as of the last look.
      const commit = Math.min(model.nodes.get(name).commit ?? 0, model.logs.get(name)?.at(-1)?.index ?? Infinity);
      return h(
        'g',
        { key: name, class: leader?.node === name ? 'leader' : '' },
        h('text', { class: 'name', x: 0, y: y + 11 }, fitted(name, left - 4)),
        (model.logs.get(name) ?? []).filter((entry) => entry.index >= first).map((entry) =>
          logEntry(entry, entry.index > commit, x(entry.index), y, cell)
        ),
        commit >= first && h('path', { class: 'commit', d: `M${x(commit) + cell} ${y - 1}v16` }),
        h('text', { class: 'index', x: width - 2, y: y + 11 }, number(commit)),
      );
    }),
  );
});

function logEntry(entry, isOpen, x, y, cell) {
  const isSmall = HOUSEKEEPING.has(entry.type) && !isOpen;
  return h(
    'g',
    { key: entry.index },
    h(
      'title',
      null,
      `${entry.index}: ${entry.type}${entry.services ? ` ${JSON.stringify(entry.services)}` : ''}, term ${entry.term}${
        isOpen ? ', not committed' : ''
      }`,
    ),
    isOpen && h('text', { class: 'of', x: x + cell / 2, y: y + 11 }, entry.term),
    h('rect', {
      x: x + 1,
      width: cell - 2,
      y: y + (isSmall ? 6 : 1),
      height: isSmall ? 6 : 12,
      class: `entry ${isOpen ? 'open' : ''} ${entry.term % 2 ? 'odd' : ''}`,
    }),
  );
}

export const events = (lines, at, act) => eventList(lines, lines.edits, at, act);
const eventList = memo((lines, _, at, act) => {
  const newest = (at == null ? lines.all : lines.at(at)).slice(-60).reverse();
  return h(
    'ol',
    { class: 'events' },
    newest.map((line) =>
      h(
        'li',
        { key: line.seq },
        h(
          'button',
          {
            class: line.alarms ? 'alarms' : '',
            onclick: () => act.visit(line.until),
            title: 'Show the cluster as it was then',
          },
          h('time', null, clock(line.t_ns)),
          ' ',
          h('i', { 'aria-hidden': true }, line.alarms ? '×' : ''),
          ' ',
          h('span', null, sentence(line)),
        ),
      )
    ),
  );
});
