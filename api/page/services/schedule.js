// The schedule of a cron service: when it runs, how its last run ended, and a button to run it now.

import { h } from '../base/draw.js';
import { changing } from '../base/frame.js';
import { stateMark } from './states.js';
import { age, dateAndTime, number } from '../base/words.js';

/** {word, level} of the last run. `history` has the replicas that have ended, newest first. */
function resultOf({ is_over: isOver, completed, given_up: givenUp }, history) {
  if (!isOver) return { word: 'not finished', level: 'wait' };
  const counted = givenUp ? 'FAILED' : completed && 'COMPLETE', state = counted || history[0]?.state; // stopping a service resets its counts
  if (state === 'COMPLETE') return { word: 'succeeded', level: 'done' };
  if (state !== 'FAILED') return { word: 'stopped', level: 'warn' };
  const code = history.find((task) => task.state === 'FAILED')?.exit_code;
  return { word: code == null ? 'failed' : `failed with exit code ${code}`, level: 'bad' };
}

export function scheduleView(app, { name, stack, isStopped, isSuspended }, { cron, history = [], spec }) {
  const { last_run: last, next_run: next, problem } = cron, isBlocked = cron.blocked > 0 && !isStopped && !last.is_over;
  const fact = (title, ...value) => h('span', null, h('span', { class: 'soft' }, title), ' ', value);
  return h(
    'div',
    { key: 'schedule', class: 'progress schedule', role: 'group', 'aria-label': 'schedule' },
    fact('Schedule', h('code', null, spec.schedule), ` (${spec.time_zone ?? 'UTC'})`),
    fact('Last run', last ? [stateMark(resultOf(last, history)), `, started ${age(last.age_s)} ago`] : 'none yet'),
    fact(
      'Next run',
      isStopped
        ? 'none while it is stopped'
        : isSuspended
        ? 'none while it is scaled to 0'
        : isBlocked
        ? `none until the last one ends (${number(cron.blocked)} skipped)`
        : next
        ? dateAndTime(Date.parse(next))
        : problem ?? 'unknown',
    ),
    h('span', { class: 'space' }),
    isBlocked &&
      h('button', changing(app, { key: 'replace', onclick: () => app.ask.replaceRun(name) }, stack), 'Replace run…'),
    !isStopped && !isSuspended && !isBlocked &&
      h('button', changing(app, { onclick: () => app.run(app.actions.runNow(name)) }, stack), 'Run now'),
  );
}
