// What helps against a problem: the server names a command, and where the page can do the same, it has a button for it.

import { changing } from '../base/frame.js';
import { h } from '../base/draw.js';
import { words } from '../base/shell.js';

const at = ({ cluster }, ...path) => `#${[cluster, ...path].map(encodeURIComponent).join('/')}`;

/** The view of data has the buttons for a volume, and says what they would do. */
const toVolume = (app, [volume]) => (app.ui.view === 'data' ? null : ['Open volume', at(app, 'data', volume)]);

const toLogs = (app, [name]) => ['Logs', at(app, 'services', name)];

const toHosts = (app) => (app.ui.view === 'hosts' ? null : ['Hosts', at(app, 'hosts')]);

/** `raftyard restart` names a service, whose run is replaced if it has a schedule, or one of its replicas. */
function restartNamed(app, [name]) {
  const service = app.now.services.get(name), [, owner, slot] = /^(.+)\.(\d+)$/.exec(name) ?? [];
  if (service) {
    return service.mode === 'cron'
      ? ['Replace run…', () => app.ask.replaceRun(name)]
      : ['Restart…', () => app.ask.restart([name])];
  }
  return owner && ['Restart…', () => app.ask.restartReplica(owner, Number(slot))];
}

/** By the beginning of the command: the text of a button, and where it leads or what it does. */
const REMEDIES = {
  'service rollback': (app, [name]) => ['Roll back…', () => app.ask.rollBack(name)],
  'service restart': (
    app,
    names,
  ) => [
    'Restart…',
    () => app.ask.restart(names.filter((name, i) => !name.startsWith('--') && names[i - 1] !== '--cluster')),
  ],
  restart: restartNamed,
  'service update': (app, [name, option, value]) =>
    ({
      '--patch': () => ['Change…', () => app.ask.change(name, JSON.parse(value))],
      '--pull': () => ['Look again', () => app.run(app.actions.pull(name))],
    })[option]?.(),
  logs: toLogs,
  'service logs': toLogs,
  'service inspect': (app, [name]) => ['Open', at(app, 'services', name)],
  'node update': (
    app,
    [, option, label],
  ) => (option === '--label' ? ['Add the label…', () => app.ask.label(label)] : null),
  'volume backup': (
    app,
    [volume, option],
  ) => (option === '--cancel' ? null : ['Back up now', () => app.run(app.actions.backUp(volume))]),
  'volume use': (app, [volume, node]) => ['Choose…', () => app.ask.useVolume(volume, node)],
  'volume restore': toVolume,
  'volume move': toVolume,
  'volume backups': toVolume,
  'host list': toHosts,
  'link restore': (app) => ['Restore all links', () => app.run(app.actions.restore())],
  'node list': (app) => (!app.isSimulated && toHosts(app)) || ['Nodes', at(app, 'nodes')],
  start: (app, [name]) => ['Start', () => app.run(app.actions.start(name))],
  status: (app, [, cluster]) => [`Open cluster ${cluster}`, at({ cluster }, 'services')],
};

/** The commands for which the view of nodes has its own buttons, with their purposes. */
const IN_VIEW_OF_NODES = new Map([['link restore', 'To restore the links'], ['node list', 'To list the nodes']]);
const purposeOf = (command) => IN_VIEW_OF_NODES.get(words(command).slice(1, 3).join(' '));

/** Whether the view of nodes has its own button for the command of a problem. */
export const isInViewOfNodes = ({ command = '' }) => Boolean(purposeOf(command));

/** Draws the command of a problem, and says what it is. */
export const labelledCommand = ({ command }) =>
  h(
    'span',
    { key: 'command', class: 'command' },
    `${purposeOf(command) ?? 'In a terminal'}, run `,
    h('code', null, command),
  );

/** Whether the command of a problem is a rollback. */
export const isRollback = ({ command = '' }) => words(command)[2] === 'rollback';

/** The button that helps against a problem, or null: then its command does. */
export function remedy(app, { command = '', service }) {
  const [program, noun, verb, ...rest] = words(command);
  if (program !== 'raftyard') return null;
  const found = REMEDIES[noun] ? REMEDIES[noun](app, [verb, ...rest]) : REMEDIES[`${noun} ${verb}`]?.(app, rest);
  if (!found) return null;
  const [text, does] = found,
    stack = verb === 'restart' || ['start', 'restart'].includes(noun) ? app.now.services.get(service)?.stack : null;
  return typeof does === 'string'
    ? h('a', { key: 'remedy', class: 'button', href: does }, text)
    : h('button', changing(app, { key: 'remedy', onclick: does }, stack), text);
}
