// What all views have around them: the way to the other views, the headline, the last action as a command, and the keys.

import { curl } from './actions.js';
import { h } from './draw.js';
import { signOut, token } from './rest.js';

export const MARKS = { well: '✓', wait: '…', warn: '!', bad: '×' };

/** The next key is a command again, not text. */
export const submitted = (event) => {
  event.preventDefault();
  document.activeElement.blur();
};

/** A button that changes the cluster. Without the right to, it looks disabled, but still shows its command. With `stack`, the right to
 *  deploy that stack is enough. */
export const changing = ({ rights, ui }, props = {}, stack) => ({
  disabled: Boolean(ui.silent) || ui.at != null,
  'aria-disabled': rights.whyNot(stack) ? 'true' : null,
  ...props,
});

/** The views that a capital letter leads to, from all others. */
export const VIEW_KEYS = { S: 'services', H: 'hosts', D: 'data', O: 'domains', E: 'history' };

const HOW_TO_BE_REAL = 'For real replicas, start the server with --runtime container or --runtime process';

const logo = h('img', { src: 'page/icon.svg', alt: '' });

/** The way to the other views, and what is true in all of them. Nodes and Raft come first in a simulation, and otherwise stand aside. */
export function bar(app, view) {
  const { cluster, isSimulated, recorded, rights } = app;
  if (recorded) return null;
  const to = (name, text, look) =>
    h(
      'a',
      { key: name, class: look, href: `#${cluster}/${name}`, 'aria-current': view === name ? 'page' : null },
      text,
    );
  const tabs = [
    isSimulated && to('nodes', 'Nodes and Raft'),
    to('services', 'Services'),
    to('hosts', 'Hosts'),
    to('data', 'Data'),
    to('domains', 'Domains'),
    to('history', 'History'),
  ];
  const hasOwnForm = isSimulated && view === 'nodes';
  return h(
    'nav',
    { key: 'bar', class: 'bar', 'aria-label': 'views' },
    h('b', { key: 'product', class: 'product' }, logo, 'Raftyard'),
    h('div', { key: 'tabs', class: 'tabs' }, isSimulated != null && tabs),
    isSimulated &&
      h('span', { key: 'simulated', class: 'label', title: HOW_TO_BE_REAL }, 'Simulated: nothing really runs'),
    rights.label && h('span', { key: 'rights', class: 'label' }, rights.label),
    h(
      'div',
      { key: 'more', class: 'more-of-bar' },
      isSimulated === false && to('nodes', 'Nodes and Raft', 'minor'),
      chooser(app),
      keysButton(app),
      token.get() && h('button', { key: 'out', class: 'minor', onclick: signOut }, 'Sign out'),
      isSimulated != null && !hasOwnForm && to('deploy', 'Deploy', 'button primary'),
    ),
  );
}

/** A link to the history of one `service`, `stack` or `host`. */
export const historyLink = ({ cluster }, kind, name) =>
  h('a', {
    key: 'history',
    href: `#${cluster}/history/${kind}=${encodeURIComponent(name)}`,
    'aria-label': `Events of ${name}`,
  }, 'Events');

export function chooser({ cluster, clusters, ui }) {
  if (clusters.length < 2) return null;
  const choose = (event) => {
    location.hash = `${event.target.value}${ui.view ? `/${ui.view}` : ''}`;
  };
  return h(
    'select',
    { key: 'clusters', 'aria-label': 'cluster', onchange: choose },
    clusters.map(({ id, parent }) =>
      h(
        'option',
        { key: id, value: id, selected: id === cluster },
        parent ? `cluster ${id} (in ${parent.cluster})` : `cluster ${id}`,
      )
    ),
  );
}

export const keysButton = ({ set, ui }) =>
  h(
    'button',
    { key: 'keys', class: 'keys', onclick: () => set({ help: !ui.help }), 'aria-expanded': String(ui.help) },
    'Shortcuts',
    h('kbd', null, '?'),
  );

export const helpDialog = ({ recorded, ui }, keys) =>
  ui.help &&
  h(
    'dialog',
    { key: 'help', open: true, 'aria-label': 'keyboard shortcuts' },
    h('h2', null, 'Keyboard shortcuts'),
    h(
      'dl',
      null,
      [...keys, ...(recorded ? [] : [['Shift S H D O E', 'to services, hosts, data, domains or the history']])].map((
        [key, what],
      ) => [h('dt', null, h('kbd', null, key)), h('dd', null, what)]),
    ),
  );

/** An action is a request, or only a `command` for the user to run. */
const commandOf = (action) => action.command ?? curl(action);

/** The last action as a command, and what came of it. */
export function commandLine({ mode, rights, ui, set }) {
  const { action, said, isBad } = ui;
  const hint = rights.isReadOnly
    ? 'This page is read-only: it shows each action as a curl command.'
    : 'Every action is shown here as a curl command.';
  return h(
    'div',
    { key: 'line', class: action || said || mode !== 'full' ? 'line' : 'line idle' },
    h('code', { class: action?.command && 'to-run' }, action ? commandOf(action) : hint),
    said && h('output', { class: isBad ? 'bad' : '' }, said),
    action && h('button', { onclick: () => copy({ ui, set }) }, 'Copy', h('kbd', null, 'c')),
  );
}

export const copy = ({ ui, set }) =>
  ui.action && navigator.clipboard?.writeText(commandOf(ui.action)).then(() => set({ said: 'copied', isBad: false }));

/** Asks for the token of the server; `open` tries it. `why` is a sentence if the token is valid, but may not read. */
export function lock(open, why) {
  const submit = (event) => {
    event.preventDefault();
    token.set(event.target.elements.token.value.trim());
    open();
  };
  return [
    h(
      'main',
      { key: 'main' },
      h(
        'form',
        { key: 'lock', class: 'lock', onsubmit: submit },
        h('h1', null, logo, 'Sign in to Raftyard'),
        h(
          'p',
          { role: 'status' },
          why === true ? token.get() && 'The token in this browser is not valid. ' : `${why}. `,
          'Enter a token. The server’s own is the value of TOKEN, or the content of the file .token in the data directory.',
        ),
        h('input', {
          id: 'token',
          name: 'token',
          type: 'password',
          autocomplete: 'current-password',
          'aria-label': 'token',
          required: true,
          onmake: (node) => node.focus(),
        }),
        h('button', null, 'Sign in'),
      ),
    ),
  ];
}
