// The page of one service: how it is doing and what can be done about it, its replicas, its versions, and its logs.

import { chart, DAY, MINUTES, roundUp } from './chart.js';
import { h } from '../base/draw.js';
import { changing, historyLink, submitted } from '../base/frame.js';
import { logsView } from './log_view.js';
import { nameOf } from '../base/model.js';
import { levelOf } from '../problems/problems.js';
import { isRollback, remedy } from '../problems/remedies.js';
import { scheduleView } from './schedule.js';
import { lineOf } from '../base/shell.js';
import { domainLinks, portLinks, runsWhat } from './specs.js';
import { scaleOf, standbysView } from './standbys.js';
import { isFailing, stateMark, stateOf } from './states.js';
import { outcomeOf } from '../base/release_words.js';
import { versionsOf } from './versions.js';
import { age, bytes, cores, nameInStack, number, plural } from '../base/words.js';
import { icon } from '../nodes/yard.js';

const SHOWN = 100; // replicas
// The scales have a minimum, so that noise stays flat.
const CPU = { name: 'CPU', field: 'cpu', show: cores, top: (milli) => roundUp(Math.max(20, milli)) };
const MEMORY = {
  name: 'Memory',
  field: 'memory',
  show: bytes,
  top: (mib) => 2 ** Math.ceil(Math.log2(Math.max(16, mib))),
};

export function serviceView(app, service, problem) {
  const { name, stack } = service,
    state = stateOf(service, problem),
    found = app.details?.found.name === name ? app.details.found : { name };
  const rows = app.details?.replicas ?? [], versions = versionsOf(found);
  return [
    h(
      'div',
      { key: 'title', class: 'title' },
      h(
        'nav',
        { 'aria-label': 'path' },
        h('a', { href: `#${app.cluster}/services` }, 'Services'),
        ' / ',
        stack
          ? h('a', { href: `#${app.cluster}/releases/${encodeURIComponent(stack)}` }, `stack ${stack}`)
          : 'without a stack',
        ' · ',
        historyLink(app, 'service', name),
        stack && [' · ', h('a', { href: `#${app.cluster}/logs/${encodeURIComponent(stack)}` }, 'Logs of the stack')],
      ),
      h('h2', null, icon(service), name),
      stateMark(state),
      !problem && h('span', { class: 'note' }, app.hosts.inText(state.note)),
      actions(
        app,
        service,
        found,
        (found.outcome ? found.rollback_to != null : versions.length > 1) && !(problem && isRollback(problem)),
      ),
    ),
    problem && trouble(app, problem, found, service),
    !problem && (progress(app, service, found) ?? delay(app, state, found)),
    found.cron && scheduleView(app, service, found),
    h(
      'aside',
      { key: 'side' },
      found.standbys && standbysView(app, name, found.standbys, found.upgrade),
      usage(service.usage, app.usage.of(name), app.usage.ofDay(name), app.traffic?.draw()),
      facts(found, app.isSimulated),
      replicas(app, rows, service),
      variables(found.spec?.env),
      history(versions, stack),
    ),
    logsView(app, rows, found.domains?.length > 0),
  ];
}

/** Without `canRollBack`, there is no earlier version, or the button is beside the problem. */
function actions(app, service, { spec = {} }, canRollBack) {
  const { isStopped, mode, name, stack } = service, isActive = !isStopped && mode !== 'cron';
  const isReal = Boolean(spec.image || spec.command); // the services of a stack are changed with its file
  const scale = (event) => {
    submitted(event);
    app.ask.scale(name, event.target.elements.wanted.valueAsNumber);
  };
  const button = (text, ask, props, owner) =>
    h('button', changing(app, { key: text, onclick: ask, ...props }, owner), text);
  return h(
    'div',
    { class: 'actions' },
    (isActive || service.isSuspended) &&
      h(
        'form',
        { key: name, onsubmit: scale },
        h('input', {
          id: 'wanted',
          name: 'wanted',
          type: 'number',
          min: 0,
          ...scaleOf(service),
          'aria-label': 'replicas',
        }),
        h('button', changing(app), 'Scale'),
      ),
    !stack && isReal && button('Update…', () => app.ask.update(name)),
    isActive && button('Restart…', () => app.ask.restart([name]), {}, stack),
    isStopped
      ? button('Start', () => app.run(app.actions.start(name)), { class: 'primary' }, stack)
      : button('Stop…', () => app.ask.stop(name), {}, stack),
    canRollBack && button('Roll back…', () => app.ask.rollBack(name)),
    button('Remove…', () => app.ask.remove(name), { class: 'danger' }, stack),
  );
}

/** What is wrong, why, and what helps. */
function trouble(app, problem, { waiting, next_attempt_s: next }, { name, pending, stack, update }) {
  const nodes = pending ? Map.groupBy(Object.entries(waiting?.nodes ?? {}), ([, why]) => why) : [];
  const helps = remedy(app, problem), isHere = helps?.tag === 'a' && problem.service === app.ui.service; // a link to this page
  return h(
    'div',
    { key: 'trouble', class: `progress ${levelOf(problem)}`, role: 'status' },
    h('strong', null, problem.sentence),
    h('span', null, problem.reason, next && ` Next attempt in ${next} s.`),
    h('span', { class: 'space' }),
    !isHere && helps,
    problem.kind === 'update-failed' && update === 'paused' &&
      h(
        'button',
        changing(app, { key: 'again', onclick: () => app.run(app.actions.resume(name)) }, stack),
        'Try again',
      ),
    [...nodes].map(([why, all]) =>
      h(
        'span',
        { class: 'soft line-of' },
        `${all.length === 1 ? app.hosts.ofNode(nameOf(app.now, all[0][0])) : plural(all.length, 'node')}: ${why}`,
      )
    ),
    !helps && problem.command && h('code', { class: 'line-of' }, problem.command),
    problem.output && h('pre', { class: 'line-of' }, problem.output),
  );
}

const STEERED = {
  updating: (version) => `Updating to ${version}`,
  rollback_started: () => 'Rolling back',
  paused: (version) => `The update to ${version} is paused`,
};

/** An update on its way, which can be paused. */
function progress(app, { name, stack, update }, { replicas = 0, update: found, release, version }) {
  if (!STEERED[update] || !found) return null;
  const isPaused = update === 'paused', replaced = found.replaced ?? 0;
  const steer = (text, action) =>
    h('button', changing(app, { key: text, onclick: () => app.run(action) }, stack), text);
  return h(
    'div',
    { key: 'progress', class: 'progress', role: 'status' },
    h('strong', null, STEERED[update](stack && release ? `release ${release}` : `version ${version}`)),
    h(
      'span',
      null,
      `${number(replaced)} of ${plural(replicas, 'replica')} replaced${
        found.waiting ? `; waiting: ${found.waiting}` : ''
      }`,
    ),
    h('progress', { max: replicas || 1, value: replaced, 'aria-label': 'replicas replaced' }),
    h('span', { class: 'space' }),
    isPaused ? steer('Resume update', app.actions.resume(name)) : steer('Pause update', app.actions.pause(name)),
  );
}

/** Why replicas that are about to start do not run yet. */
function delay({ hosts }, { kind }, { reason }) {
  return kind === 'starting' && reason
    ? h('div', { key: 'delay', class: 'progress', role: 'status' }, h('span', null, hosts.inText(reason)))
    : null;
}

function usage({ cpu_milli: cpu, memory_mib: memory } = {}, samples, day, traffic) {
  const part = (metric, used) =>
    h(
      'div',
      null,
      h('h2', null, metric.name),
      h('b', null, metric.show(used?.total)),
      chart(samples.times, samples[metric.field], metric, MINUTES),
      chart(day.times, day[metric.field], metric, DAY),
    );
  const isKnown = Boolean(cpu) || day.cpu.some((value) => value != null); // what led to a crash matters most
  return (isKnown || traffic) &&
    h('div', { key: 'usage', class: 'usage' }, isKnown && [part(CPU, cpu), part(MEMORY, memory)], traffic);
}

function facts(found, isSimulated) {
  const { spec = {} } = found,
    { cpu_milli: cpu, memory_mib: memory } = spec.limits ?? {},
    command = lineOf(spec.command ?? []);
  const closed = (found.ports ?? []).filter(({ problem }) => problem);
  const pairs = [
    ['image', spec.image],
    ['command', command],
    !runsWhat(spec) && found.spec && ['runs', 'nothing: its replicas are simulated'],
    [
      'ports',
      (found.published_ports || closed.length > 0) &&
      [portLinks(found.published_ports, !isSimulated && !closed.length), closed.map(({ problem }) => ` ${problem}`)],
    ],
    [
      'domains',
      found.domains?.length > 0 &&
      [domainLinks(found.domains, !isSimulated), found.domains.map(({ problem }) => problem && ` ${problem}`)],
    ],
    [
      'volumes',
      (spec.volumes ?? []).map(({ source, target, type }) => `${source || type || 'volume'} → ${target}`).join('\n'),
    ],
    ['needs', Object.keys(spec.depends_on ?? {}).join(', ')],
    ['constraints', (spec.placement?.constraints ?? []).join('\n')],
    ['tied to', (spec.placement?.tied_to ?? []).join(', ')],
    ['limits', [cpu && `${cores(cpu)} CPU`, memory && bytes(memory)].filter(Boolean).join(', ')],
    ['cluster', found.cluster && h('a', { href: `#${found.cluster.id}` }, `Open cluster ${found.cluster.id}`)],
    ['pulling', found.pull && `${found.pull.image}${found.pull.percent == null ? '' : `, ${found.pull.percent} %`}`],
  ].filter((pair) => pair && pair[1]);
  return h(
    'dl',
    { key: 'facts', class: 'facts' },
    pairs.map(([name, value]) => [h('dt', null, name), h('dd', null, value)]),
  );
}

/** The server has already hidden the values that this token may not see. */
function variables(env = {}) {
  const all = Object.entries(env);
  return all.length > 0 &&
    h(
      'section',
      { key: 'variables', class: 'env', 'aria-label': 'variables' },
      h('h2', null, 'Variables'),
      h('ul', null, all.map(([name, value]) => h('li', { key: name }, h('b', null, name), `=${value}`))),
    );
}

/** The rows of `raftyard ps`. */
function replicas({ hosts, isSimulated, now }, rows, { stack }) {
  const isMeasured = rows.some((row) => row.usage);
  const columns = [
    ['replica', (row) => nameInStack(row.name, stack)],
    [stack ? 'release' : 'version', (row) => row.release ?? '–'],
    now.nodes.size > 1 &&
    [isSimulated ? 'node' : 'host', (row) => (row.node ? hosts.ofNode(nameOf(now, row.node)) : '–')],
    [
      'state',
      (row) => [
        h('span', { class: isFailing(row) && 'bad' }, row.status),
        row.reason && h('small', null, hosts.inText(row.reason)),
      ],
    ],
    isMeasured && ['CPU', (row) => cores(row.usage?.cpu_milli)],
    isMeasured && ['memory', (row) => bytes(row.usage?.memory_mib)],
  ].filter(Boolean);
  return h(
    'section',
    { key: 'replicas', class: 'replicas', 'aria-label': 'replicas' },
    h('h2', null, 'Replicas'),
    rows.length > 0 &&
      h(
        'div',
        { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'replica table' },
        h(
          'table',
          null,
          h('thead', null, h('tr', null, columns.map(([title]) => h('th', { scope: 'col' }, title)))),
          h(
            'tbody',
            null,
            rows.map((row) =>
              h('tr', { key: `${row.slot} ${row.task}` }, columns.map(([, show]) => h('td', null, show(row))))
            ),
          ),
        ),
      ),
    !rows.length && h('p', { class: 'empty' }, 'None at the moment.'),
    rows.length === SHOWN && h('p', { class: 'empty' }, `The first ${SHOWN} replicas.`),
  );
}

/** Each version with what it changed. */
function history(versions, stack) {
  const mark = (outcome, isCurrent) => {
    const { word, level } = outcomeOf(outcome);
    if (level === 'bad') return h('span', { class: 'bad' }, word);
    return (isCurrent || outcome === 'overtaken') && h('span', { class: 'soft' }, isCurrent ? 'current' : word);
  };
  return h(
    'section',
    { key: 'versions', class: 'versions', 'aria-label': 'versions' },
    h('h2', null, 'Versions'),
    h(
      'ol',
      null,
      versions.map(({ version, since, author, changes, release, outcome }, i) =>
        h(
          'li',
          { key: version },
          h(
            'div',
            null,
            h('b', null, `v${version}`),
            Boolean(stack && release) && h('span', null, `release ${release}`),
            mark(outcome, !i),
            since != null && h('span', { class: 'soft' }, `${age(since)} ago${author ? ` by ${author}` : ''}`),
          ),
          h('ul', null, changes.map((change) => h('li', null, change))),
        )
      ),
    ),
  );
}
