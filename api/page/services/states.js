// How each service is doing, in a word: that of its problem, which the server decides, or what its replicas do.

import { afterColon } from '../base/shorten.js';
import { h } from '../base/draw.js';
import { levelOf, wordOf } from '../problems/problems.js';
import { standbysNote } from './standbys.js';
import { number, why } from '../base/words.js';

const JOBS = ['replicated-job', 'global-job', 'cron'];
const MARKS = { bad: '×', warn: '!', wait: '…', well: '✓', done: '✓', off: '■' };
const UPDATES = {
  updating: 'updating',
  rollback_started: 'rolling back',
  paused: 'update paused',
  rollback_paused: 'rollback paused',
};

/** {kind, word, level, note} of a service. `problem` is its first one, if there is any. */
export function stateOf(service, problem) {
  const { completed, isStopped, mode, pending, runs, runtime, standbys, starting, update, version, wanted } = service,
    running = runs - starting;
  if (problem && problem.severity !== 'notice') {
    return { kind: problem.kind, word: wordOf(problem), level: levelOf(problem), note: noteOf(problem) };
  }
  if (isStopped) return { kind: 'stopped', word: 'stopped', level: 'off', note: '' };
  if (UPDATES[update]) {
    return {
      kind: update,
      word: UPDATES[update],
      level: 'wait',
      note: update === 'updating' && !service.stack ? `to version ${version}` : '',
    };
  }
  if (pending || starting) {
    return {
      kind: 'starting',
      word: 'starting',
      level: 'wait',
      note: pending ? why(service) : `${number(running)} of ${number(wanted)} running`,
    };
  }
  if (service.isSuspended && !running) {
    return { kind: 'suspended', word: 'suspended', level: 'off', note: 'scaled to 0' };
  }
  if ((completed || JOBS.includes(mode)) && !running) {
    const kind = mode === 'cron' ? 'scheduled' : 'finished';
    return { kind, word: kind, level: 'done', note: '' };
  }
  if (!wanted) return { kind: 'stopped', word: 'stopped', level: 'off', note: 'scaled to 0' };
  return {
    kind: 'running',
    word: 'running',
    level: 'well',
    note: problem?.sentence ?? (standbys ? standbysNote(standbys) : runtime === 'simulated' ? 'simulated' : ''),
  };
}

/** The reason in a line: after a colon, the sentence has given a part of it. */
const noteOf = ({ reason, sentence }) =>
  [afterColon(sentence), reason.split('\n')[0]].filter(Boolean).join(' ') || sentence;

export const stateMark = ({ level, word }) =>
  h('span', { class: `state ${level}` }, h('i', { 'aria-hidden': true }, MARKS[level]), word);

/** Whether a replica's state, which the server decides, is drawn as trouble. */
export const isFailing = ({ state }) =>
  ['unhealthy', 'crashing', 'out-of-memory', 'cannot-start', 'exited', 'unknown'].includes(state);

/** Whether a restart of its stack includes a service. A migration does not run again, and what is stopped stays so. */
export const keepsRunning = ({ completed, isStopped, mode, wanted }) =>
  !isStopped && !JOBS.includes(mode) && wanted > (completed ?? 0);
