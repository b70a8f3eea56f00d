// What the page says of a cluster; sentences.js has the words for events.

import { largestGroup, leaderOf, votersOf } from './model.js';
import { withoutPendingCount, withoutSimulated } from './shorten.js';

export const number = new Intl.NumberFormat('en').format;
export const plural = (count, one, many = `${one}s`) => `${number(count)} ${count === 1 ? one : many}`;
export const list = (names) => new Intl.ListFormat('en').format(names);
const are = (count, one, many) => `${plural(count, one, many)} ${count === 1 ? 'is' : 'are'}`;

/** 100 % is one core. */
export const cores = (
  milli,
) => (milli == null ? '–' : `${milli < 100 ? (milli / 10).toFixed(1) : number(Math.round(milli / 10))} %`);
export const bytes = (
  mib,
) => (mib == null ? '–' : mib < 1024 ? `${number(Math.round(mib))} MiB` : `${(mib / 1024).toFixed(1)} GiB`);
export const age = (
  seconds,
) => (seconds < 60
  ? `${Math.max(0, Math.floor(seconds))} s`
  : seconds < 3600
  ? `${Math.floor(seconds / 60)} min`
  : seconds < 172_800
  ? `${Math.floor(seconds / 3600)} h`
  : `${Math.floor(seconds / 86_400)} days`);

export const dateAndTime = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'medium' }).format;

let startedAt = null;
/** Times are shown as times of day; without the time of the start (a recorded run), as minutes and seconds since it began. */
export const setStart = (time) => {
  startedAt = time;
};

export function clock(t_ns, digits = 1) {
  const two = (value) => String(value).padStart(2, '0');
  const fraction = (ms) => (digits ? `.${String(Math.floor(ms)).padStart(3, '0').slice(0, digits)}` : '');
  if (startedAt == null) {
    return `${Math.floor(t_ns / 6e10)}:${two(Math.floor(t_ns / 1e9) % 60)}${fraction(t_ns / 1e6 % 1000)}`;
  }
  const time = new Date(startedAt + t_ns / 1e6);
  return `${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}${
    fraction(time.getMilliseconds())
  }`;
}

const seconds = (ns) => `${(ns / 1e9).toFixed(ns < 1e10 ? 2 : 0)} s`;
export const nameInStack = (
  service,
  stack,
) => (service.startsWith(`${stack}_`) ? service.slice(stack.length + 1) : service);
export const some = (
  names,
) => (names.length > 3 ? plural(names.length, 'node') : names.join(', ').replace(/, ([^,]*)$/, ' and $1'));

const WIDE = { 12: 7.7, 11: 6.3 }; // px, of a character in the text of a drawing, by its size

/** A name in so many pixels. The middle of a long one is left out, because many names differ only at their ends. */
export function fitted(name, width, size = 11) {
  const most = Math.max(3, Math.floor(width / WIDE[size]));
  return name.length <= most ? name : `${name.slice(0, Math.ceil(most / 2) - 1)}…${name.slice(-Math.floor(most / 2))}`;
}

/** The room for the names of nodes at the left of a drawing. */
export const labelWidth = (names, width) =>
  Math.max(64, Math.min(width / 4, 8 + WIDE[11] * Math.max(...names.map((name) => name.length))));

const AWAY = { drain: 'drained', pause: 'paused' };

/** What a node is at the moment, in a word or two. */
export function role(node, claim, leader) {
  if (node.isPaused) return 'not responding';
  if (claim && claim.node === leader?.node) return ['leader', AWAY[node.availability]].filter(Boolean).join(', ');
  if (claim) return 'claims to lead';
  if (node.accessible === false) return 'stopped';
  if (node.health === 'broken') return 'broken';
  if (node.status === 'down') return 'unreachable';
  return AWAY[node.availability] ?? node.role ?? '';
}

const LEVELS = { ok: 'well', changing: 'wait', warning: 'warn', error: 'bad' };

/** How the cluster is doing now, as the server says it: how bad, a sentence, more about it, and perhaps a moment to look at.
 *  Only the page can say that the server is silent. With the time `t`, it also mentions a recent election. */
export function verdict(model, health, { silent, shown, t }) {
  if (silent) {
    return [
      'bad',
      `${shown} does not respond.`,
      model.nodes.size
        ? 'This is the last known state. Retrying every second.'
        : 'Start the server with: raftyard serve',
    ];
  }
  if (!health) return model.nodes.size && !leaderOf(model) ? account(model) : ['wait', 'Loading…', ''];
  const [recent, moment] = recentOverlap(t != null && model.overlap, t);
  return [
    LEVELS[health.level] ?? 'warn',
    health.headline,
    health.level === 'error' ? health.details : recent || withoutSimulated(health.details),
    moment,
  ];
}

/** What the events tell of a moment in the past, or of a recording: who led, and how many replicas ran. */
export function account(model) {
  const nodes = [...model.nodes.values()], services = [...model.services.values()], leader = leaderOf(model);
  if (!nodes.length) return ['wait', 'No node has started yet.', ''];
  if (!leader) {
    return ['bad', 'The cluster has no leader, so nothing can be changed.', whyNoLeader(model, votersOf(model))];
  }
  const stale = model.claims.find((claim) => claim.node !== leader.node);
  if (stale) {
    return [
      'bad',
      `Two nodes claim to lead. The actual leader is ${leader.node}.`,
      `${stale.node} has not noticed that ${leader.node} was elected in term ${leader.term}. Without a majority, it cannot commit anything.`,
    ];
  }
  const wanted = total(services, 'wanted'), running = total(services, 'runs') - total(services, 'starting');
  const down = nodes.filter((node) => (node.status === 'down' && node.health !== 'broken') || node.accessible === false)
    .map((node) => node.name);
  let replicas = `${number(running)} of ${plural(wanted, 'replica')} ${running === 1 ? 'is' : 'are'} running.`;
  if (!services.length) {
    replicas = model.knowsServices ? 'There are no services yet.' : 'It is unknown which replicas ran.';
  }
  const level = model.knowsServices ? 'well' : 'wait';
  return [
    running < wanted || down.length || model.cuts.size ? 'warn' : level,
    replicas,
    [
      down.length && `${some(down)} ${down.length > 1 ? 'are' : 'is'} unreachable.`,
      model.cuts.size && `${are(cutPairs(model), 'link')} cut.`,
      `${leader.node} leads ${plural(nodes.length, 'node')} in term ${leader.term}.`,
    ].filter(Boolean).join(' '),
  ];
}

const cutPairs = (model) => new Set([...model.cuts].map((cut) => cut.split(' ').sort().join())).size;
const total = (items, field) => items.reduce((sum, item) => sum + item[field], 0);

function whyNoLeader(model, voters) {
  const majority = Math.floor(voters.length / 2) + 1, group = largestGroup(model);
  return group >= majority
    ? 'An election is in progress. Replicas that are running are not stopped.'
    : `An election needs ${majority} of ${voters.length} voting nodes that can reach each other; at most ${group} can. Replicas that are running are not stopped.`;
}

function recentOverlap(overlap, t) {
  if (!overlap || t - overlap.until > 2e10 || overlap.lasted < 5e7) return ['', null];
  return [
    `For ${seconds(overlap.lasted)}, two nodes claimed to lead; only ${overlap.now} could commit changes.`,
    overlap.until - overlap.lasted / 2,
  ];
}

/** Whether its replicas are being replaced. */
export const isUpdating = ({ update }) => ['updating', 'rollback_started'].includes(update);

/** Why replicas of a service are pending. */
export const why = (service) => withoutPendingCount(service.reason || 'being placed');
