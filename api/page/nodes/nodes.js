// The view of nodes and Raft: the drawing, the log, the events and the time line, and what can be done to nodes and links.

import { setTime } from '../base/actions.js';
import { nodeDetails, serviceDetails } from './details.js';
import { h } from '../base/draw.js';
import { bar, changing, chooser, commandLine, copy, helpDialog, keysButton, MARKS, submitted } from '../base/frame.js';
import { isIsolated, leaderOf, nameOf, votersOf } from '../base/model.js';
import { events, raftLog, services, SHOWN } from './panels.js';
import { linksTo, problems, severe } from '../problems/problems.js';
import { questionView } from '../services/question_view.js';
import { server } from '../base/rest.js';
import { RUN_COMMAND } from '../session/session.js';
import { legend, timeline } from './time.js';
import { Tour } from './tour.js';
import { account, clock, plural, verdict } from '../base/words.js';
import { FEW_WORKERS, nodeMenu, yard } from './yard.js';
import { scaleOf } from '../services/standbys.js';

const MANY = 50; // nodes
const ANYWHERE = {}; // no node has a reason against more replicas
const LABELS = { yard: 'nodes and links', time: 'time line' }; // of what has no title
const KEYS = [
  ['0 … 9', 'select node_0 … node_9'],
  ['Shift 0 … 9', 'cut or restore the link from the selected node to that one'],
  ['i', 'isolate the selected node, or reconnect it'],
  ['r', 'restore all links'],
  ['d', 'drain the selected node, or activate it'],
  ['l', 'make the selected node the leader'],
  ['/', 'find a node or service, in large clusters'],
  ['n', 'deploy a new service'],
  ['s', 'scale the selected service'],
  ['v', 'to the services'],
  ['← →', 'to the previous or next event'],
  ['Space', 'in the past: play event by event'],
  ['p .', 'simulated time: pause or run; to the next event'],
  ['+ −', 'zoom the timeline'],
  ['o', 'open an event log from a file'],
  ['c', 'copy the curl command'],
  ['Esc', 'back to now; clear the selection'],
];

const field = (id) => document.getElementById(id);

/** Why a new service cannot have this name. The server would only see that a path with a slash is a different one. */
const nameProblem = (name, { services }) =>
  !name
    ? 'enter a name'
    : services.has(name)
    ? `${name} already exists; select it to scale it`
    : /[\s/?#%]/.test(name) && 'use letters, digits, - _ . : @ without spaces';

export class NodesView {
  #app;
  #tour;
  #sizes = {};
  #observer = new ResizeObserver((all) => {
    for (const { target, contentRect } of all) {
      this.#sizes[target.id] = { width: Math.floor(contentRect.width), height: Math.floor(contentRect.height) };
    }
    requestAnimationFrame(this.#app.paint); // not after a rest: without sizes there is no drawing at all
  });

  constructor(app) {
    this.#app = app;
    this.#tour = new Tour(app, this.#save);
  }

  // -- gestures ----------------------------------------------------------------------------------------------

  /** What the drawing, the lists and the time line can do. */
  #act = {
    pick: ({ node = null, service = null }) => {
      const { ui, select } = this.#app;
      select({ node: node === ui.node ? null : node, service: service === ui.service ? null : service });
    },
    toggle: (a, b) => this.#app.run(this.#app.actions.toggle(this.#app.now, a, b)),
    hint: (name, ...args) => {
      const { actions, hint, now, recorded, ui } = this.#app;
      if (ui.at == null && !recorded) hint(actions[name](now, ...args));
    },
    name: (node) => node !== this.#app.ui.named && this.#app.set({ named: node }),
    visit: (at) => this.#app.set({ at: Math.max(this.#app.history.records[0]?.t_ns ?? 0, at) }),
    zoom: (factor) => this.#app.set({ zoom: Math.max(1, Math.min(1024, this.#app.ui.zoom * factor)) }),
  };

  #save = () => {
    const { now, session, set } = this.#app, leftOut = session.save(now);
    const omission = leftOut ? ` without ${plural(leftOut, 'action')}, which the file names` : '';
    set({
      action: { command: RUN_COMMAND },
      said: `Saved${omission}. Run this in its folder; in a clone, raftyard is in .venv/bin.`,
      isBad: false,
    });
  };

  /** Replays the past line by line: what took 20 ms can be watched. */
  #play() {
    const { set, ui } = this.#app;
    clearInterval(ui.playing);
    set({ playing: ui.playing || ui.at == null ? 0 : setInterval(() => this.#step(1), 700) });
  }

  /** To the next or the previous line of the events. */
  #step(by) {
    const { history, ui } = this.#app, times = history.lines.all.map((line) => line.until), now = ui.at ?? Infinity;
    const next = by > 0 ? times.find((t) => t > now) : times.findLast((t) => t < now);
    if (next != null) this.#act.visit(next);
    else if (ui.playing) this.#play();
  }

  /** Changes simulated time; the answer says what it is now. */
  async #control(order) {
    const { feed, run, session, set } = this.#app, time = await run(setTime(order));
    if (!time) return;
    feed.setSpeed(time.speed);
    if (order.now_ns != null) {
      session.rewind(order.now_ns);
      feed.again();
    }
    set({ time, at: null });
  }

  /** Goes to a moment, or with null back to now, for a button that disappears then. The timeline gets its focus. */
  #jump(at) {
    if (at == null) this.#app.set({ at });
    else this.#act.visit(at);
    document.querySelector('svg.time')?.focus();
  }

  press(event) {
    if ([' ', 'Enter'].includes(event.key) && event.target.closest('button, a, [role=button]')) return false; // these are its own
    const { now, ui } = this.#app, digit = /^Digit(\d)$/.exec(event.code)?.[1];
    const node = digit && votersOf(now).find((name) => name.split('.')[0] === `node_${digit}`); // nested nodes are called node_1.27
    if (node && event.shiftKey) { if (ui.node && ui.node !== node) this.#act.toggle(ui.node, node); }
    else if (node) this.#act.pick({ node });
    else if (this.#keys[event.key]) this.#keys[event.key]();
    else return false;
    return true;
  }

  #keys = {
    i: () =>
      this.#onNode((actions, node, now) => (isIsolated(now, node) ? actions.reconnect(node) : actions.isolate(node))),
    r: () => this.#app.run(this.#app.actions.restore()),
    d: () =>
      this.#onNode((actions, node, now) =>
        actions.availability(node, now.nodes.get(node).availability === 'drain' ? 'active' : 'drain')
      ),
    l: () => this.#onNode((actions, node) => actions.lead(node)),
    '/': () => field('find')?.focus(),
    n: () => {
      this.#act.pick({});
      field('name')?.focus();
    },
    s: () => field('wanted')?.select(),
    v: () => {
      if (!this.#app.recorded) location.hash = `${this.#app.cluster}/services`;
    },
    '+': () => this.#act.zoom(2),
    '-': () => this.#act.zoom(0.5),
    o: () => field('file').click(),
    p: () => this.#app.ui.time && this.#control({ speed: this.#app.ui.time.speed ? 0 : 1 }),
    '.': () => this.#app.ui.time && this.#control({ step: true }),
    c: () => copy(this.#app),
    '?': () => this.#app.set({ help: !this.#app.ui.help }),
    ArrowLeft: () => this.#step(-1),
    ArrowRight: () => this.#app.ui.at != null && this.#step(1),
    ' ': () => this.#play(),
    Escape: () => {
      const { set, ui } = this.#app;
      if (ui.help) return set({ help: false });
      if (ui.at != null) return set({ at: null });
      if (field('find')) field('find').value = '';
      ui.said = '';
      return this.#act.pick({});
    },
  };

  #onNode(actionOn) {
    const { actions, now, run, ui } = this.#app;
    if (ui.node) run(actionOn(actions, ui.node, now));
  }

  // -- the commands for what is selected ---------------------------------------------------------------------

  #button(key, text, action) {
    const { run } = this.#app, hint = () => this.#app.hint(action);
    return h(
      'button',
      changing(this.#app, { key: key || text, onclick: () => run(action), onmouseenter: hint, onfocus: hint }),
      text,
      Boolean(key) && h('kbd', null, key),
    );
  }

  #commandsOnNode(now) {
    const { actions, ask, isSimulated, ui: { node: name } } = this.#app, node = now.nodes.get(name);
    return [
      isIsolated(now, name)
        ? this.#button('i', 'Reconnect', actions.reconnect(name))
        : this.#button('i', 'Isolate', actions.isolate(name)),
      node.availability === 'drain'
        ? this.#button('d', 'Activate', actions.availability(name, 'active'))
        : this.#button('d', 'Drain', actions.availability(name, 'drain')),
      isSimulated &&
      h('button', changing(this.#app, { key: 'remove', onclick: () => ask.removeNode(name) }), 'Remove…'),
      node.role !== 'worker' && leaderOf(now)?.node !== name && this.#button('l', 'Make leader', actions.lead(name)),
    ];
  }

  #commands(now) {
    const { isSimulated, ui } = this.#app, service = now.services.get(ui.service);
    if (service) return this.#commandsOn(service);
    return isSimulated === false
      ? h('span', { key: 'hint', class: 'soft' }, 'Select a node or a service.')
      : this.#deployForm(now); // without an image, a service would be simulated
  }

  /** Shows the command for what is being typed, which ends an error about what was typed before. */
  #showTyped(action) {
    this.#app.ui.said = '';
    this.#app.hint(action);
  }

  #commandsOn(service) {
    const { name } = service;
    const { actions, ask, cluster } = this.#app, wanted = () => field('wanted').valueAsNumber;
    return [
      h('b', { key: 'what' }, name),
      h(
        'form',
        {
          key: name,
          onsubmit: (event) => {
            submitted(event);
            ask.scale(name, wanted());
          },
        },
        h('input', {
          id: 'wanted',
          type: 'number',
          min: 0,
          ...scaleOf(service),
          'aria-label': 'replicas',
          oninput: () => this.#showTyped(actions.scale(name, wanted())),
        }),
        h('button', changing(this.#app), 'Scale', h('kbd', null, 's')),
      ),
      h(
        'button',
        changing(
          this.#app,
          { key: 'remove', onclick: () => ask.remove(name) },
          this.#app.now.services.get(name)?.stack,
        ),
        'Remove…',
      ),
      h('a', { key: 'open', class: 'button', href: `#${cluster}/services/${encodeURIComponent(name)}` }, 'Open'),
    ];
  }

  #deployForm(now) {
    const { actions, run, set } = this.#app, name = () => field('name').value.trim();
    const deploy = () => actions.deploy(name() || 'NAME', field('image').value.trim(), field('replicas').valueAsNumber);
    const hint = () => this.#showTyped(deploy());
    const submit = async (event) => {
      const problem = nameProblem(name(), now);
      if (problem) {
        event.preventDefault();
        field('name').focus();
        return set({ isBad: true, said: problem });
      }
      submitted(event);
      const form = event.target;
      if (await run(deploy())) form.elements.name.value = form.elements.image.value = '';
    };
    return h(
      'form',
      { key: 'deploy', onsubmit: submit },
      h('input', {
        id: 'name',
        placeholder: 'new service',
        'aria-label': 'name of a new service',
        autocomplete: 'off',
        oninput: hint,
      }),
      h('input', {
        id: 'image',
        placeholder: 'image',
        'aria-label': 'image',
        autocomplete: 'off',
        title: 'Without an image, the replicas are simulated',
        oninput: hint,
      }),
      h('input', {
        id: 'replicas',
        type: 'number',
        min: 0,
        value: 10,
        'aria-label': 'replicas',
        oninput: hint,
      }),
      h('button', changing(this.#app), 'Deploy', h('kbd', null, 'n')),
    );
  }

  // -- the parts of the page ---------------------------------------------------------------------------------

  #panel(id, title, note, ...content) {
    return h(
      'section',
      { key: id, id, 'aria-label': LABELS[id] ?? (title || id) },
      title && h('h2', null, title, ' ', h('small', null, note)),
      h('div', { id: `${id}-in`, class: 'in', onmake: (node) => this.#observer.observe(node) }, ...content),
    );
  }

  #timeControls() {
    const { feed, ui } = this.#app;
    if (!ui.time) return null;
    if (ui.at != null) {
      return h('button', {
        key: 'rewind',
        title: 'Rewind the cluster to this moment, and try something else',
        onclick: () => this.#control({ now_ns: Math.round(ui.at) }),
      }, 'Continue from here');
    }
    const { speed } = ui.time;
    return h(
      'div',
      { key: 'pace', role: 'group', 'aria-label': 'simulated time' },
      h('output', { class: 'now', 'aria-live': 'off' }, clock(feed.clock(), 1)),
      h(
        'button',
        { onclick: () => this.#control({ speed: speed ? 0 : 1 }) },
        speed ? 'Pause' : 'Run',
        h('kbd', null, 'p'),
      ),
      h('button', { 'data-repeats': true, onclick: () => this.#control({ step: true }) }, 'Step', h('kbd', null, '.')),
      h(
        'select',
        { 'aria-label': 'speed', onchange: (event) => this.#control({ speed: Number(event.target.value) }) },
        [0, 0.1, 1, 10, 100, 1000].map((value) =>
          h('option', { value, selected: value === speed }, value ? `${value}×` : 'paused')
        ),
      ),
    );
  }

  /** In a large cluster names are not all on the screen: typing one selects it. */
  #finder(now) {
    if (now.nodes.size < MANY && now.services.size <= SHOWN) return null;
    const { paint, select } = this.#app, text = field('find')?.value ?? '';
    const names = text
      ? [...now.services.keys(), ...now.nodes.keys()].filter((name) => name.includes(text)).slice(0, 20)
      : [];
    const choose = (
      { target: { value } },
    ) => (now.services.has(value)
      ? select({ service: value, node: null })
      : now.nodes.has(value)
      ? select({ node: value, service: null })
      : paint());
    return [
      h('input', {
        key: 'find',
        id: 'find',
        type: 'search',
        list: 'found',
        placeholder: 'find node or service',
        'aria-label': 'find a node or service',
        autocomplete: 'off',
        oninput: choose,
      }),
      h('datalist', { key: 'found', id: 'found' }, names.map((name) => h('option', { key: name, value: name }))),
    ];
  }

  #pastControls() {
    const { mode, recorded, start, ui } = this.#app;
    return h(
      'div',
      { key: 'past' },
      h('button', { onclick: () => this.#play() }, ui.playing ? 'Stop' : 'Play', h('kbd', null, 'Space')),
      ui.at != null && h(
        'button',
        { onclick: () => this.#jump(null) },
        recorded ? 'To the end' : 'Back to now',
        h('kbd', null, 'Esc'),
      ),
      recorded && mode !== 'recorded' && h('button', {
        onclick: () => {
          this.#app.recorded = null;
          start();
        },
      }, 'Close file'),
      recorded && keysButton(this.#app),
    );
  }

  /** With real replicas, a cut link is an accident, not an experiment. */
  #faultSwitch() {
    const { isSimulated, set, ui } = this.#app;
    return isSimulated === false &&
      h(
        'label',
        { key: 'faults', class: 'faults', title: 'Cut links stop real replicas on the nodes that are cut off' },
        h('input', {
          type: 'checkbox',
          onchange: (event) => {
            event.target.blur();
            set({ allowsFaults: event.target.checked, said: '', isBad: false });
          },
          ondraw: (node) => {
            node.checked = ui.allowsFaults;
          },
        }),
        ' Allow faults',
      );
  }

  draw() {
    const app = this.#app, { feed, history, mode, recorded, ui } = app, act = this.#act;
    const past = ui.at != null || Boolean(recorded), now = ui.at != null ? history.at(ui.at) : history.now;
    const [level, first, second, moment] = past
      ? account(now)
      : verdict(now, ui.health, { silent: ui.silent, shown: server, t: feed?.clock() ?? 0 });
    document.title = recorded ? recorded.title : `${first} Raftyard`;
    const workers = now.nodes.size - votersOf(now).length;
    document.body.className = [
      past ? 'past' : ui.silent && 'silent',
      workers > 0 && (workers > FEW_WORKERS ? 'workers' : 'few-workers'),
    ].filter(Boolean).join(' ');
    const isBlank = !now.nodes.size,
      found = past || ui.silent || app.isSimulated ? [] : severe(ui.health),
      width = (id) => this.#sizes[`${id}-in`] ?? {};
    const hint = !past && this.#tour.step();
    const drawing = {
      ...ui,
      beats: past || ui.silent || ui.isBusy ? 0 : ui.beats,
      why: (!past && app.details?.found.waiting?.nodes) || ANYWHERE,
      suggested: hint?.ends,
    };
    return [
      bar(app, 'nodes'),
      h(
        'header',
        { key: 'head', class: level },
        h('i', { 'aria-hidden': true }, MARKS[level]),
        h(
          'div',
          { class: 'sentence', role: 'status' },
          h('h1', null, h('strong', null, past && h('time', null, `${clock(ui.at ?? history.now.t, 2)}  `), first)),
          h(
            'span',
            { class: 'detail', title: second },
            found.length > 1 ? linksTo(app, found) : second,
            moment && !past && h('button', { class: 'link', onclick: () => this.#jump(moment) }, 'Show'),
          ),
        ),
        this.#timeControls(),
        recorded && chooser(app),
        this.#finder(now),
        past ? this.#pastControls() : this.#faultSwitch(),
        !past && !ui.silent && app.isSimulated && problems(app),
      ), // with real replicas, the view of services has them
      h(
        'main',
        { key: 'main' },
        hint && this.#tour.draw(hint),
        this.#panel(
          'yard',
          '',
          '',
          yard(now, drawing, act, width('yard')),
          !past && now.nodes.has(ui.node) && nodeMenu(now, drawing, this.#commandsOnNode(now), width('yard')),
        ),
        this.#panel(
          'services',
          isBlank ? '' : 'Services',
          '',
          !isBlank && services(now, ui, act, past ? 'past' : mode),
          !past && !hint && this.#tour.drawStart(),
        ),
        this.#selected(now, past, isBlank, width('logs')),
        this.#panel(
          'events',
          isBlank ? '' : ui.at != null ? 'Events until then' : 'Events',
          '',
          events(history.lines, ui.at, act),
        ),
        this.#panel(
          'time',
          '',
          '',
          past && legend(recorded?.messages.length > 0),
          timeline(history, { ...ui, recorded }, act, width('time'), Math.max(history.now.t, feed?.clock() ?? 0)),
        ),
      ),
      this.#footer(now, past, isBlank),
      h('input', {
        key: 'file',
        id: 'file',
        type: 'file',
        accept: '.jsonl,.json,.log',
        hidden: true,
        'aria-label': 'event log',
        onchange: (event) => app.openFile(event.target.files[0]),
      }),
      questionView(app),
      helpDialog(app, KEYS),
    ];
  }

  /** The details of the selected service or node, or else the log. */
  #selected(now, past, isBlank, size) {
    const { details, hosts, logs, recorded, ui } = this.#app;
    if (recorded) return null;
    if (past || !details) {
      return this.#panel(
        'logs',
        isBlank ? '' : 'Raft log',
        'tall: requests; small: housekeeping; dashed: not committed',
        raftLog(now, size),
      );
    }
    return this.#panel(
      'details',
      ui.service ?? ui.node,
      '',
      ui.service
        ? serviceDetails(details, logs?.lines ?? [], (address) => nameOf(now, address))
        : nodeDetails(details, now, ui.node, hosts.ofNode(ui.node)),
    );
  }

  #footer(now, past, isBlank) {
    const { actions, isSimulated, recorded, session } = this.#app;
    return h(
      'footer',
      { key: 'foot', hidden: isBlank },
      h(
        'div',
        { class: 'do' },
        past
          ? [
            'Drag through time, or select an event.',
            h('span', { class: 'keys' }, 'Press ← and → to go from event to event, and Space to play.'),
          ]
          : [
            this.#commands(now),
            isSimulated && this.#button('', 'Add a node', actions.addNode()),
            now.cuts.size > 0 && this.#button('r', 'Restore all links', actions.restore()),
            session.entries.length > 0 &&
            h('button', {
              key: 'save',
              class: 'save',
              title: 'A scenario that does the same to a simulated cluster',
              onclick: this.#save,
            }, `Save ${plural(session.entries.length, 'step')} as scenario`),
          ],
      ),
      recorded?.told &&
        h(
          'details',
          { key: 'told' },
          h('summary', null, `Report: ${recorded.title}`),
          h('pre', { tabindex: 0 }, recorded.told),
        ),
      !past && commandLine(this.#app),
    );
  }
}
