// What needs attention: each problem as the server says it, and what helps.

import { h } from '../base/draw.js';
import { isInViewOfNodes, labelledCommand, remedy } from './remedies.js';
import { withoutRepetition } from '../base/shorten.js';
import { plural } from '../base/words.js';

const LEVELS = { error: 'bad', warning: 'warn', notice: 'well' };
export const levelOf = ({ severity }) => LEVELS[severity] ?? 'warn';

/** The kinds whose names do not read as the state of a service. The host of a lost volume may only be restarting. */
const WORDS = {
  'volume-lost': 'volume unreachable',
  'volume-away': 'volume unreachable',
  'volume-left': 'volume left behind',
  'volume-unread': 'waiting for its volume',
  'volume-unmounted': 'missing its directory',
  'volume-undecided': 'data needs a decision',
  'volume-divided': 'volumes on different hosts',
  'volume-copies': 'leftover data',
  'ends-repeatedly': 'keeps exiting',
  'no-label': 'cannot be placed',
  'no-suitable-node': 'cannot be placed',
  'copy-behind': 'copy is outdated',
  'no-takeover': 'no failover',
  'backup-old': 'backup overdue',
  'backup-broken': 'backup check failed',
  'backup-damaged': 'backup damaged',
  'requests-fail': 'requests are failing',
  'listens-elsewhere': 'wrong port',
  'domain-closed': 'domain not served',
  'domain-unguarded': 'domain not protected',
  'guard-pending': 'protection pending',
  'broken-check': 'health check broken',
  'replica-fails': 'a replica is failing',
  'path-fails': 'a path is failing',
};

/** Its kind in a few words. */
export const wordOf = ({ kind }) => WORDS[kind] ?? kind.replaceAll('-', ' ');

/** What there is to do something about. Notices are not. */
export const severe = (health) => (health?.problems ?? []).filter(({ severity }) => severity !== 'notice');

/** The first problem of each service, which explains the others. */
export function problemsByService(health) {
  const found = new Map();
  for (const one of health?.problems ?? []) if (one.service && !found.has(one.service)) found.set(one.service, one);
  return found;
}

const NAMED = 2;
const VIEWS = { hosts: /^(nodes|disk)-/, data: /^(backup|restore)-/, domains: /^certificate-/ }; // which has more about these kinds

/** Below the headline of several problems: a link to all of them, and the next ones as links to where they are. */
export function linksTo({ cluster, isSimulated, set, ui }, found) {
  const of = ({ kind, service, cluster: other }) => {
    if (other && !service) return `#${other}/services`;
    const view = Object.entries(VIEWS).find(([, kinds]) => kinds.test(kind))?.[0];
    return `#${cluster}/${view && !isSimulated ? view : service ? `services/${encodeURIComponent(service)}` : 'nodes'}`;
  };
  return [
    h('a', {
      key: 'all',
      href: `#${cluster}/services`,
      onclick: () => set({ onlyProblems: true }),
    }, `Show ${found.length} problems`),
    found.filter((one) => one.sentence !== ui.health.headline).slice(0, NAMED).map((one, i) =>
      h('a', { key: `${i}`, href: of(one) }, withoutRepetition(one.sentence, ui.health.headline))
    ),
  ];
}

/** All of them as a list, beside the nodes. The sentence that is the headline is not repeated. */
export function problems(app) {
  const { health } = app.ui, found = severe(health);
  if (!found.length) return null;
  const missing = health.problem_count - health.problems.length;
  return h(
    'ul',
    { key: 'problems', class: 'problems', 'aria-label': 'problems', tabindex: 0 },
    found.map((one) =>
      h(
        'li',
        { key: `${one.kind} ${one.service ?? one.nodes ?? one.cluster ?? ''} ${one.sentence}`, class: levelOf(one) },
        one.sentence !== health.headline &&
          [h('b', { key: 'what' }, withoutRepetition(one.sentence, health.headline)), ' ', one.reason, ' '],
        one.command && labelledCommand(one),
        ' ',
        !isInViewOfNodes(one) && remedy(app, one),
        one.output && h('pre', { key: 'output' }, one.output),
      )
    ),
    missing > 0 && h('li', { key: 'more' }, `and ${plural(missing, 'more problem')}`),
  );
}
