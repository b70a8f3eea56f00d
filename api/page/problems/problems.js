// What needs attention: each problem as the server says it, and what helps.

import {h} from '../base/draw.js';
import {isInViewOfNodes, remedy} from './remedies.js';
import {number, plural} from '../base/words.js';

const LEVELS = {error: 'bad', warning: 'warn', notice: 'well'};
export const levelOf = ({severity}) => LEVELS[severity] ?? 'warn';

/** Its kind as a word or two. The host of a volume may only be restarting. */
export const wordOf = ({kind}) => (kind === 'volume-lost' ? 'volume unreachable' : kind.replaceAll('-', ' '));

/** What there is to do something about. Notices are not. */
export const severe = health => (health?.problems ?? []).filter(({severity}) => severity !== 'notice');

/** The first problem of each service, which explains the others. */
export function problemsByService(health) {
  const found = new Map();
  for (const one of health?.problems ?? []) if (one.service && !found.has(one.service)) found.set(one.service, one);
  return found;
}

const NAMED = 4;
const VIEWS = {hosts: /^(nodes|disk)-/, data: /^(backup|restore)-/, domains: /^certificate-/}; // which has more about these kinds

/** The worst ones in a few words each, as links to where they are. */
export function linksTo({cluster, isSimulated}, found) {
  const of = ({kind, service, cluster: other}) => {
    if (other && !service) return `#${other}/services`;
    const view = Object.entries(VIEWS).find(([, kinds]) => kinds.test(kind))?.[0];
    return `#${cluster}/${view && !isSimulated ? view : service ? `services/${encodeURIComponent(service)}` : 'nodes'}`;
  };
  const nameOf = ({service, cluster: other}) => service ?? (other ? `cluster ${other}` : '');
  return [found.slice(0, NAMED).map((one, i) => h('a', {key: `${i}`, href: of(one)}, `${nameOf(one)} ${wordOf(one)}`.trim())),
    found.length > NAMED && `and ${number(found.length - NAMED)} more`];
}

/** All of them as a list, beside the nodes. The sentence that is the headline is not repeated. */
export function problems(app) {
  const {health} = app.ui, found = severe(health);
  if (!found.length) return null;
  const missing = health.problem_count - health.problems.length;
  return h('ul', {key: 'problems', class: 'problems', 'aria-label': 'problems', tabindex: 0},
    found.map(one => h('li', {key: `${one.kind} ${one.service ?? one.nodes ?? one.cluster ?? ''} ${one.sentence}`, class: levelOf(one)},
      one.sentence !== health.headline && [h('b', {key: 'what'}, one.sentence), ' ', one.reason, ' '],
      one.command && h('code', {key: 'command'}, one.command), ' ', !isInViewOfNodes(one) && remedy(app, one), one.output && h('pre', {key: 'output'}, one.output))),
    missing > 0 && h('li', {key: 'more'}, `and ${plural(missing, 'more problem')}`));
}
