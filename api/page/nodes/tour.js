// The hint on the first screen. It starts an example, and leads through a cut link, an isolated leader and the repair.
// What it says follows from the cluster and its events, so it stays true if the user takes another way, or reloads the page.

import { h, memo } from '../base/draw.js';
import { changing } from '../base/frame.js';
import { areLinked, isIsolated, largestGroup, leaderOf, votersOf } from '../base/model.js';
import { plural, some } from '../base/words.js';
import { RUN_COMMAND } from '../session/session.js';

const DISMISSED = 'raftyard-hint-dismissed';
const STACK = 'example';
const EXAMPLE = {
  services: {
    web: { image: 'nginx:1.27', deploy: { replicas: 15 } },
    api: { image: 'api:1', deploy: { replicas: 10 } },
  },
};
const STEPS = 5;

const replicasOn = ({ services }, node) => [...services.values()].reduce((sum, { on }) => sum + (on.get(node) ?? 0), 0);

/** What has happened since the example was started: who was `deposed` by cut links, who was its `successor`, whether
 *  it was removed, whether the links were restored afterwards, and whether any replica has moved. */
const storyOf = memo((lines) => {
  let leader = null, cuts = 0, story = {};
  for (const { kind, node, data } of lines.all.flatMap(({ events }) => events).sort((a, b) => a.seq - b.seq)) {
    const hasFallen = kind === 'leader-elected' || (kind === 'leader-stepped-down' && node === leader);
    if (hasFallen && cuts > 0 && data.reason !== 'transferred') story.deposed ??= leader;
    if (hasFallen) leader = kind === 'leader-elected' ? node : null;
    if (story.deposed) story.successor ??= leader;
    if (kind === 'node-removed' && data.name === story.deposed) story.isRemoved = true;
    if (kind === 'link-cut') cuts++;
    if (kind === 'link-restored' && !--cuts && story.deposed) story.isRepaired = true;
    if (['tasks-lost', 'tasks-stopped'].includes(kind)) story.hasMoved = true;
    if (kind === 'stack-set' && data.stack === STACK) story = {};
  }
  return story;
});

export class Tour {
  #app;
  #save;

  /** `save` downloads the session. */
  constructor(app, save) {
    [this.#app, this.#save] = [app, save];
  }

  /** Whether the example may be offered. */
  get #isPossible() {
    const { isSimulated, mode, now, recorded, ui } = this.#app;
    return isSimulated === true && mode === 'full' && !recorded && !ui.silent && Boolean(ui.health) &&
      now.nodes.size > 0;
  }

  /** Returns what to say and do now: {number, title, happened, next, button, press, ends}, or null. `ends` are those of the
   *  link that it suggests. */
  step() {
    const { history, now, session } = this.#app;
    if (!this.#isPossible || localStorage.getItem(DISMISSED) || votersOf(now).length < 3) return null;
    if (!now.services.size) return this.#invitation(now);
    if (![...now.services.values()].some(({ stack }) => stack === STACK)) return null;

    const leader = leaderOf(now), story = storyOf(history.lines, history.lines.edits);
    const { deposed, successor, isRepaired, hasMoved } = story;
    if (deposed && (isRepaired || !now.cuts.size)) {
      return session.entries.length ? this.#afterRepair(now, leader, story) : null;
    }
    if (deposed || (leader && isIsolated(now, leader.node))) {
      return this.#afterIsolation(now, leader, deposed ?? leader.node, successor);
    }
    if (!leader) return null;
    const lost = votersOf(now).filter((name) => !areLinked(now, leader.node, name));
    return lost.length ? this.#afterCut(now, leader, lost) : this.#afterStart(now, leader, hasMoved);
  }

  #runs = (action) => () => this.#app.run(action);
  #start = () => this.#app.run(this.#app.actions.deployStack(STACK, EXAMPLE, 0));

  #invitation(now) {
    return {
      number: 1,
      title: 'See a cluster survive a failure',
      happened: `These ${now.nodes.size} nodes agree on what runs where.`,
      next: 'Give them two services, and then try to break them.',
      button: 'Start the example',
      press: this.#start,
    };
  }

  #afterStart(now, { node }, hasMoved) {
    const voters = votersOf(now), other = voters[(voters.indexOf(node) + 1) % voters.length];
    const placed = [...now.services.values()].reduce((sum, { runs }) => sum + runs, 0);
    const stays = hasMoved
      ? `The leader, ${node}, reaches every node.`
      : 'Nothing has moved, because the leader still reaches every node.';
    return {
      number: 2,
      title: 'Cut a link of the leader',
      happened: now.cuts.size
        ? stays
        : `The leader, ${node}, has placed ${plural(placed, 'replica')}. Each tile on a node is one of them.`,
      next: 'Click the scissors on one of its links.',
      button: `Cut ${node} ↔ ${other}`,
      press: this.#runs(this.#app.actions.toggle(now, node, other)),
      ends: [node, other],
    };
  }

  #afterCut(now, { node }, lost) {
    const isEmpty = lost.every((name) => !replicasOn(now, name));
    return {
      number: 3,
      title: 'Isolate the leader',
      happened: `The leader cannot reach ${some(lost)}, so it ${
        isEmpty ? 'has replaced' : 'is about to replace'
      } the replicas there on other nodes.`,
      next: 'What if the leader itself loses all its links?',
      button: `Isolate ${node}`,
      press: this.#runs(this.#app.actions.isolate(node)),
    };
  }

  #afterIsolation(now, leader, first, successor) {
    let happened = `${first} has lost its majority. The others are about to elect a new leader.`;
    if (2 * largestGroup(now) <= votersOf(now).length) {
      happened = 'No group of nodes has a majority, so none can elect a leader. Running replicas are not stopped.';
    } else if (leader && leader.node !== first) {
      const replaces = replicasOn(now, first) ? 'is about to replace' : 'has replaced';
      const elected = `The others have elected ${leader.node}`;
      const isAway = leader.node === successor && !areLinked(now, first, leader.node);
      happened = isAway ? `${elected}, which ${replaces} the replicas of ${first}.` : `${elected}.`;
    }
    return {
      number: 4,
      title: 'Restore the links',
      happened,
      next: 'What happens when the old leader returns?',
      button: 'Restore the links',
      press: this.#runs(this.#app.actions.restore()),
    };
  }

  #afterRepair(now, leader, { deposed: first, isRemoved }) {
    const isBack = leader && !isRemoved && leader.node !== first && areLinked(now, first, leader.node);
    const happened = isBack ? `${first} is back, and follows ${leader.node}.` : '';
    return {
      number: 5,
      title: 'Turn this into a test',
      happened,
      next: ['Save your steps, and replay them with 100 different timings: ', h('code', null, RUN_COMMAND)],
      button: 'Save the scenario',
      press: this.#save,
    };
  }

  /** Draws the hint for a `step`. Its button keeps the focus from step to step. */
  draw({ number, title, happened, next, button, press }) {
    const dismiss = () => {
      localStorage.setItem(DISMISSED, 'true');
      this.#app.paint();
    };
    return h(
      'section',
      { key: 'tour', id: 'tour', 'aria-label': 'hint', ondraw: publishHeight },
      h('h2', null, title, ' ', h('small', null, `${number} of ${STEPS}`)),
      h(
        'button',
        { class: 'dismiss', 'aria-label': 'Dismiss the hint', title: 'Dismiss the hint', onclick: dismiss },
        '×',
      ),
      h('p', { 'aria-live': 'polite' }, happened, ' ', next),
      h('button', changing(this.#app, { class: 'primary', onclick: press }), button),
    );
  }

  /** Draws the button that starts the example, for an empty list of services without the hint. */
  drawStart() {
    const isOffered = this.#isPossible && !this.#app.now.services.size;
    return isOffered && h('button', { key: 'example', class: 'example', onclick: this.#start }, 'Start the example');
  }
}

/** On a phone, results are shown just above the hint. */
const publishHeight = (hint) => document.body.style.setProperty('--hint', `${hint.offsetHeight}px`);
