// A database with standbys: its primary, how far each standby is behind, and whether another failure would stop it.

import { h } from '../base/draw.js';
import { changing } from '../base/frame.js';
import { bytes, number } from '../base/words.js';

const lagOf = (
  lag,
) => (lag == null
  ? '–'
  : lag < 1024
  ? `${number(lag)} B`
  : lag < 2 ** 20
  ? `${number(Math.round(lag / 1024))} KiB`
  : bytes(lag / 2 ** 20));

const upgradeNote = ({ image, phase, reason, edits }) =>
  `Upgrade to ${image}: ${phase}${reason ? `: ${reason}` : ''}.${
    ['completed', 'reverted'].includes(phase) ? ` In older Compose files, ${edits}.` : ''
  }`;

/** A few words about a database that is well. */
export const standbysNote = (
  { primary, survives_failure: survives },
) => (survives ? `primary on ${primary}, two standbys` : '');

/** What `scale` counts. Standbys follow their primary. */
export const scaleOf = (
  { standbys, wanted },
) => (standbys ? { value: Math.min(wanted, 1), max: 1 } : { value: wanted });

export function standbysView(app, name, { members, primary, survives_failure: survives }, upgrade) {
  if (members.every(({ state }) => state === 'stopped')) return null;
  const verdict = survives
    ? 'It survives the failure of any one host.'
    : primary
    ? 'Another failure would stop it.'
    : 'No primary accepts writes.';
  const columns = [['replica', ({ slot }) => slot], ['host', ({ node }) => (node ? app.hosts.ofNode(node) : 'none')], [
    'role',
    ({ role }) => (role === 'primary' ? h('b', null, role) : role),
  ], [
    'state',
    ({ state }) => (['serving', 'streaming'].includes(state) ? state : h('span', { class: 'short' }, state)),
  ], ['lag', ({ lag_bytes: lag }) => lagOf(lag)]];
  const standbys = members.filter(({ role, node }) => role === 'standby' && node),
    stuck = standbys.filter(({ state }) => state !== 'streaming');
  const button = (text, ask, among) =>
    h('button', changing(app, { key: text, onclick: () => ask(name, among.map(({ node }) => node)) }), text);
  return h(
    'section',
    { key: 'standbys', class: 'replicas standbys', 'aria-label': 'standbys' },
    h('h2', null, 'Primary and standbys'),
    h(
      'table',
      null,
      h('thead', null, h('tr', null, columns.map(([title]) => h('th', { scope: 'col' }, title)))),
      h(
        'tbody',
        null,
        members.map((member) => h('tr', { key: member.slot }, columns.map(([, show]) => h('td', null, show(member))))),
      ),
    ),
    members.filter(({ error }) => error).map(({ slot, error }) =>
      h('p', { key: `error-${slot}`, class: 'short' }, `Last error of replica ${slot}: ${error}`)
    ),
    members.every(({ state }) => state !== 'unknown') && h('p', { class: survives ? 'soft' : 'short' }, verdict),
    upgrade && h('p', { key: 'upgrade', class: upgrade.reason ? 'short' : 'soft' }, upgradeNote(upgrade)),
    primary && standbys.length === 2 && stuck.length < 2 &&
      h(
        'div',
        { class: 'actions' },
        survives && button('Change primary…', app.ask.switchover, standbys),
        survives && button('Upgrade…', app.ask.upgradeDatabase, []),
        button('Rebuild standby…', app.ask.rebuildStandby, stuck.length ? stuck : standbys),
      ),
  );
}
