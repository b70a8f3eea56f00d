// The drawing: nodes, the replicas on them, and the links between voters, in real pixels so that text is never scaled.

import { h, memo } from '../base/draw.js';
import { leaderOf, link, votersOf } from '../base/model.js';
import { fitted, nameInStack, number, plural, role } from '../base/words.js';

const TILE = 'M2 0h6q2 0 2 2v6q0 2 -2 2h-6q-2 0 -2 -2v-6q0 -2 2 -2z';
const SCISSORS = 'M-1.7 1.7L3.6 -5M1.7 1.7L-3.6 -5M-3 1.4a1.9 1.9 0 1 0 .01 0M3 1.4a1.9 1.9 0 1 0 .01 0';
const CROSS = 'M-3.5 -3.5l7 7m0 -7l-7 7';
const LEGIBLE = 13; // px; smaller tiles have no letter
const FEW = 5; // voters; with more, only the leader's links show their scissors all the time
const MARKS = 120; // on a node; a node with more services than that does not show them all
const LINE = 13; // px, of a reason
export const FEW_WORKERS = 4; // they stand in one row, which leaves the rest of the drawing to the voters
const ROW = 54; // px, of that row
const TILES = 200; // workers; more of them are cells that show load only
const move = (x, y, size) => `translate(${x.toFixed(1)}px, ${y.toFixed(1)}px)${size ? ` scale(${size / 10})` : ''}`;

/** A service is a tile with its colour and its initial. Dots, ticks and crosses are left to states. */
function mark({ look, name, stack }, hasLetter, props = {}) {
  const all = { ...props, class: `mark look${look} ${props.class ?? ''}` };
  if (!hasLetter) return h('path', { d: TILE, ...all });
  const [initial = ''] = nameInStack(name, stack).replace(/^id-/, ''); // Service calls name services id-1, id-2, …
  return h('g', all, h('path', { d: TILE }), h('text', { x: 5, y: 7.5 }, initial.toUpperCase()));
}
export const icon = (service) =>
  h('svg', { class: 'icon', viewBox: '-.5 -.5 11 11', 'aria-hidden': true }, mark(service, true));

/** What makes a drawn thing a button, for mouse, keys and screen readers. */
const pressable = (label, press) => ({
  role: 'button',
  tabindex: 0,
  'aria-label': label,
  onclick: press,
  onkeydown: (event) => ['Enter', ' '].includes(event.key) && (event.preventDefault(), press()),
});

/** How many replicas one mark stands for, so that the fullest node has room for its own. */
const unitFor = (most) => [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000].find((unit) => most / unit <= 100) ?? 5000;

function heldBy(model) {
  const held = new Map();
  for (const service of model.services.values()) {
    for (const [node, count] of service.on) held.set(node, (held.get(node) ?? 0) + count);
  }
  return held;
}

/** Where everything is: voters in a ring, workers in a field below it. */
const plan = memo((_, model, width, height, why) => {
  const voters = votersOf(model), voting = new Set(voters);
  const workers = [...model.nodes.keys()].filter((name) => !voting.has(name));
  const held = heldBy(model);
  const most = (names) => names.reduce((highest, name) => Math.max(highest, held.get(name) ?? 0), 1);
  const hasCells = workers.length > TILES;
  const unit = unitFor(most(hasCells ? voters : [...model.nodes.keys()]));
  const boxes = new Map();
  const isRow = workers.length <= FEW_WORKERS;
  let ringHeight = height;
  if (workers.length) ringHeight = isRow ? height - ROW - 26 : Math.min(height * 0.56, 330);
  const boxWidth = Math.max(100, Math.min(186, width * (voters.length > 5 ? 1.7 / voters.length : 0.29)));
  let marks = most(voters) / unit + Math.min(MARKS, model.services.size) * (unit > 1);
  marks = Math.min(marks, MARKS);
  const longest = Math.max(0, ...Object.values(why).map((reason) => reason.length)) * 6; // px
  const top = longest ? 32 + LINE * Math.min(4, Math.ceil(longest / (boxWidth - 16))) : 46;
  const cell = [17, 15, 13, 11, 9, 7].find((size) =>
    Math.ceil(marks / Math.floor((boxWidth - 14) / size)) * size <= ringHeight * 0.17
  ) ?? 7;
  const columns = Math.floor((boxWidth - 14) / cell);
  const boxHeight = top + Math.max(ringHeight > 500 ? 2 : 1, Math.ceil(marks / columns)) * cell + 12;
  const angle = (i) =>
    (i / voters.length) * 2 * Math.PI - Math.PI / 2;
  const spread = (part, room, size) => {
    const all = voters.map((_, i) => part(angle(i)));
    const low = Math.min(...all), high = Math.max(...all);
    return (i) => (high - low < 0.01 ? room / 2 : size / 2 + ((all[i] - low) / (high - low)) * (room - size));
  };
  const x = spread(Math.cos, width - 8, boxWidth), y = spread(Math.sin, ringHeight - 8, boxHeight);
  voters.forEach((name, i) =>
    boxes.set(name, {
      x: 4 + x(i) - boxWidth / 2,
      y: 4 + y(i) - boxHeight / 2,
      width: boxWidth,
      height: boxHeight,
      cell,
      columns,
      top,
      votes: true,
    })
  );
  const centre = { x: width / 2, y: voters.reduce((sum, _, i) => sum + y(i), 4) / voters.length };
  const field = isRow
    ? { top: ringHeight + 26, across: FEW_WORKERS, w: width / FEW_WORKERS, h: ROW, gap: 4 }
    : grid(workers.length, width, height - ringHeight - 30, ringHeight + 26);
  if (workers.length && !hasCells) {
    const fits = (size) =>
      Math.floor((field.w - field.gap - 6) / size) * Math.floor((field.h - field.gap - 18) / size) >=
        most(workers) / unit;
    const small = field.w > 40 ? [9, 7, 6, 5].find(fits) ?? 0 : 0;
    workers.forEach((name, i) =>
      boxes.set(name, {
        ...placeIn(field, i),
        cell: small,
        columns: Math.max(1, Math.floor((field.w - field.gap - 6) / (small || 9))),
        top: 16,
      })
    );
  }
  return { boxes, voters, workers, unit, centre, ringHeight, held, field, hasCells };
});

/** Equal, nearly square fields for `count` nodes. */
function grid(count, width, height, top) {
  let across = 1;
  while (width / across > 1.25 * (height / Math.ceil(count / across))) across++;
  const w = width / across, h = Math.min(height / Math.ceil(count / across), w);
  return { top, across, w, h, gap: w > 30 ? 4 : w > 12 ? 2 : 1 };
}
const placeIn = ({ top, across, w, h, gap }, i) => ({
  x: (i % across) * w,
  y: top + Math.floor(i / across) * h,
  width: w - gap,
  height: h - gap,
});

/** Where the line from the middle of a box to that of another one leaves it. */
function edge(box, to) {
  const cx = box.x + box.width / 2, cy = box.y + box.height / 2;
  const dx = to.x + to.width / 2 - cx, dy = to.y + to.height / 2 - cy;
  const part = Math.min(Math.abs(box.width / 2 / dx) || 1, Math.abs(box.height / 2 / dy) || 1, 1);
  return { x: cx + dx * part, y: cy + dy * part };
}

/** The button in the middle of a link. It says what it does while the pointer or the focus is on the link. */
const handle = ({ x, y }, isCut) =>
  h(
    'g',
    { class: 'handle', style: { transform: move(x, y) } },
    h('circle', { r: 10 }),
    h('path', isCut ? { class: 'cross', d: CROSS } : { class: 'scissors', d: SCISSORS }),
    h('text', { x: 14, y: 4 }, isCut ? 'Restore' : 'Cut'),
  );

function wires(model, { boxes, voters }, leader, suggested, act) {
  return voters.flatMap((a, i) =>
    voters.slice(i + 1).map((b) => {
      const from = edge(boxes.get(a), boxes.get(b)), to = edge(boxes.get(b), boxes.get(a));
      const middle = { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 };
      const there = model.cuts.has(link(a, b)), back = model.cuts.has(link(b, a));
      const half = (start, isCut) =>
        h('line', { x1: start.x, y1: start.y, x2: middle.x, y2: middle.y, class: isCut ? 'half cut' : 'half' });
      const says = `Link ${a} ↔ ${b}: ${
        there && back
          ? 'cut; press to restore it'
          : there
          ? `${a} cannot reach ${b}; press to restore it`
          : back
          ? `${b} cannot reach ${a}; press to restore it`
          : 'press to cut it'
      }`;
      const hint = () => act.hint('toggle', a, b), isLed = [a, b].includes(leader?.node);
      const classes = [
        'wire',
        isLed && 'led',
        (there || back) && 'broken',
        !isLed && voters.length > FEW && 'minor',
        suggested?.includes(a) && suggested.includes(b) && 'suggested',
      ];
      return h(
        'g',
        {
          key: link(a, b),
          class: classes.filter(Boolean).join(' '),
          ...pressable(says, () => act.toggle(a, b)),
          onmouseenter: hint,
          onfocus: hint,
        },
        h('title', null, says),
        half(from, there),
        half(to, back),
        handle(middle, there || back),
        h('line', { class: 'reach', x1: from.x, y1: from.y, x2: to.x, y2: to.y }),
      );
    })
  );
}

/** A dot from the leader to each voter that follows it, once for each look at the server. */
function beats(model, { boxes, voters }, leader, count) {
  const address = model.nodes.get(leader?.node)?.address;
  return count &&
    voters.filter((name) =>
      name !== leader?.node && address && model.nodes.get(name).leader === address &&
      !model.cuts.has(link(leader.node, name))
    ).map((name) => {
      const from = edge(boxes.get(leader.node), boxes.get(name)), to = edge(boxes.get(name), boxes.get(leader.node));
      return h('circle', {
        key: `${name} ${count}`,
        class: 'beat',
        r: 3,
        style: { '--from': move(from.x, from.y), '--to': move(to.x, to.y) },
      });
    });
}

function box(name, model, { boxes, held }, leader, picked, whyNot, act) {
  const node = model.nodes.get(name), at = boxes.get(name);
  const claim = model.claims.find((one) => one.node === name);
  const what = role(node, claim, leader);
  const isDown = node.status === 'down' || node.accessible === false;
  const isStale = claim && claim.node !== leader.node, term = claim?.term ?? node.term;
  const isFailing = isDown || isStale || node.isPaused || node.health === 'broken';
  const isWell = leader && !isFailing && node.role !== 'candidate' && node.availability === 'active';
  const classes = [
    'node',
    claim && (isStale ? 'stale' : 'leader'),
    isDown && 'down',
    isFailing ? 'bad' : isWell && 'well',
    node.role === 'candidate' && 'candidate',
    node.availability !== 'active' && 'away',
    picked === name && 'picked',
    at.votes || 'worker',
  ];
  const load = node.load ?? held.get(name) ?? 0, why = whyNot[node.address];
  const showsWhy = at.votes && why;
  // The followers have the term of their leader, so only a term that differs is news.
  const isTermNews = term != null && (claim || (leader && term !== leader.term));
  const showsTerm = at.votes && !why && isTermNews && at.width > 150;
  // The label begins with the visible text, so that a user of speech input can select the node by reading it out.
  const facts = [
    showsWhy && why,
    what,
    showsTerm && `term ${term}`,
    `${load} of ${plural(node.capacity ?? 0, 'slot')} used`,
    !showsWhy && why,
  ];
  const says = `${name}: ${facts.filter(Boolean).join(', ')}`;
  return h(
    'g',
    {
      key: name,
      class: classes.filter(Boolean).join(' '),
      'aria-pressed': String(picked === name),
      style: { transform: move(at.x, at.y) },
      ...pressable(says, () => act.pick({ node: name })),
    },
    h('title', null, says),
    h('rect', { class: 'frame', width: at.width, height: at.height, rx: at.width > 40 ? 5 : 1 }),
    at.votes && [
      h('path', { class: 'head', d: `M0 22V5q0 -5 5 -5H${at.width - 5}q5 0 5 5V22z` }),
      // SVG does not draw the spaces around a text. They separate the words for assistive technology.
      h('text', { class: 'name', x: 8, y: 15.5 }, fitted(name, at.width - 30, 12), ' '),
      h('path', { class: 'opens', d: `M${at.width - 17} 9.5l4 4l4 -4` }),
      why
        ? h(
          'foreignObject',
          { class: 'why', x: 8, y: 26, width: at.width - 16, height: at.top - 30 },
          h('div', null, why),
        )
        : h('text', { class: 'role', x: 8, y: 37 }, isFailing ? '× ' : isWell && '✓ ', what),
      showsTerm && h('text', { class: 'fact', x: at.width - 8, y: 37 }, ` term ${term}`),
    ],
    !at.votes && at.width > 30 &&
      h(
        'text',
        { class: 'name', x: 4, y: 12 },
        fitted(at.width > 80 ? name : name.replace(/^\D*/, '') || name, at.width - 6, 12),
        ' ',
      ),
    !at.votes && at.width > 130 && h('text', { class: 'fact', x: at.width - 4, y: 12 }, what === 'worker' ? '' : what),
    gauge(at, load / (node.capacity || 1)),
  );
}

const nodeBoxes = memo((_, model, all, leader, picked, why, act) =>
  [...all.voters, ...(all.hasCells ? [] : all.workers)].map((name) => box(name, model, all, leader, picked, why, act))
);

/** How full a node is. */
function gauge({ width, height, votes }, share) {
  const inset = votes ? 8 : 3;
  const track = { x: inset, y: height - 2 - (votes ? 6 : inset), height: 2 };
  return [
    h('rect', { class: 'track', ...track, width: width - 2 * inset }),
    h('rect', { class: 'load', ...track, width: (width - 2 * inset) * Math.min(1, share) }),
  ];
}

/** Where the cells of workers are, as parts of a path. */
const outlines = memo((count, top, across, w, h, gap) =>
  Array.from({ length: count }, (_, i) => {
    const { x, y, width, height } = placeIn({ top, across, w, h, gap }, i);
    return `M${x.toFixed(1)} ${y.toFixed(1)}h${width.toFixed(1)}v${height.toFixed(1)}h${-width.toFixed(1)}z`;
  })
);

const cellPaths = memo((_, model, { field, workers, held }) => {
  const paths = new Map(), cell = outlines(workers.length, field.top, field.across, field.w, field.h, field.gap);
  workers.forEach((name, i) => {
    const node = model.nodes.get(name);
    const load = node.load ?? held.get(name) ?? 0;
    const look = node.status === 'down' || node.accessible === false
      ? 'lost'
      : node.availability !== 'active'
      ? 'gone'
      : `load${Math.ceil(5 * Math.min(1, load / (node.capacity || 1)))}`;
    paths.set(look, (paths.get(look) ?? '') + cell[i]);
  });
  return [...paths].map(([look, d]) => h('path', { key: look, class: look, d }));
});

/** Thousands of workers: a cell for each, and a path for all cells that look alike. The mouse finds a node by its place. */
function cells(model, all, ui, act) {
  const { field, workers } = all;
  const nodeAt = (event) => {
    const area = event.currentTarget.ownerSVGElement.getBoundingClientRect();
    return workers[
      Math.floor((event.clientY - area.top - field.top) / field.h) * field.across +
      Math.floor((event.clientX - area.left) / field.w)
    ];
  };
  const picked = workers.indexOf(ui.node);
  return h(
    'g',
    {
      key: 'cells',
      class: 'cells',
      onclick: (event) => nodeAt(event) && act.pick({ node: nodeAt(event) }),
      onmousemove: (event) => act.name(nodeAt(event)),
    },
    h('title', null, ui.named ?? ''),
    h('rect', {
      key: 'area',
      class: 'area',
      x: 0,
      y: field.top,
      width: field.w * field.across,
      height: field.h * Math.ceil(workers.length / field.across),
    }), // gaps between cells count, too
    cellPaths(model.edits, model, all),
    picked >= 0 && h('rect', { key: 'picked', class: 'chosen', ...placeIn(field, picked) }),
  );
}

/** Which mark is where. Whoever can stay stays, so that only what moves is seen to move; null waits for a node. */
function settle(places, room, pending) {
  const stay = places.map((node) => (room.get(node) > 0 ? (room.set(node, room.get(node) - 1), node) : null));
  const free = [...room].flatMap(([node, count]) => Array(count).fill(node));
  let next = 0;
  const all = [...stay.map((node) => node ?? free[next++] ?? null), ...free.slice(next)];
  for (let surplus = all.filter((node) => node === null).length - pending; surplus > 0; surplus--) {
    all.splice(all.lastIndexOf(null), 1);
  }
  return [...all, ...Array(Math.max(0, pending - all.filter((node) => node === null).length)).fill(null)];
}

const placesOf = new Map();

/** Every replica as a mark on its node; those that are pending are hollow, in the middle. */
const replicas = memo((_, model, { boxes, unit, centre }, selected) => {
  const taken = new Map(), marks = [];
  const pending = [...model.services.values()].reduce((sum, service) => sum + Math.ceil(service.pending / unit), 0),
    across = Math.min(10, pending);
  for (const name of placesOf.keys()) if (!model.services.has(name)) placesOf.delete(name);
  for (const [name, service] of model.services) {
    const hasRoom = (node) => boxes.get(node)?.cell && (taken.get(node) ?? 0) < MARKS;
    const room = new Map(
      [...service.on].filter(([node]) => hasRoom(node)).map(([node, count]) => [node, Math.ceil(count / unit)]),
    );
    const places = settle(placesOf.get(name) ?? [], room, Math.min(60, Math.ceil(service.pending / unit)));
    placesOf.set(name, places);
    places.forEach((node, i) => {
      const n = taken.get(node) ?? 0, at = boxes.get(node);
      taken.set(node, n + 1);
      if (n >= (node ? MARKS : 60)) return;
      const size = at?.cell ?? 11;
      const x = at
        ? at.x + (at.votes ? 8 : 3) + (n % at.columns) * size
        : centre.x - across * size / 2 + (n % 10) * size;
      const y = at ? at.y + at.top + Math.floor(n / at.columns) * size : centre.y + 14 + Math.floor(n / 10) * size;
      marks.push(
        mark(service, size >= LEGIBLE, {
          key: `${name} ${i}`,
          style: { transform: move(x, y, size - 1.5) },
          class: `${node ? '' : 'pending'} ${selected && selected !== name ? 'dim' : ''}`,
        }),
      );
    });
  }
  return marks;
});

const MENU = { width: 124, row: 31, frame: 7, gap: 2 }; // px

const overlaps = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** Returns the place of a menu beside the box `at`: where it covers the fewest nodes, and is farthest from the links. */
function placeMenu(at, rows, { boxes, centre, voters }, area) {
  const { width, gap } = MENU, height = rows * MENU.row + MENU.frame;
  const within = (value, most) => Math.max(0, Math.min(value, most));
  const outer = at.x > centre.x ? at.x + at.width - width : at.x;
  const corners = [[at.x + at.width + gap, at.y], [at.x - width - gap, at.y], [outer, at.y - height - gap], [
    outer,
    at.y + at.height + gap,
  ]];
  const places = corners.map(([x, y]) => ({
    x: within(x, area.width - width),
    y: within(y, area.height - height),
    width,
    height,
  }));
  const covered = (place) => 2 * overlaps(place, at) + voters.filter((name) => overlaps(place, boxes.get(name))).length;
  const distance = ({ x, y }) => Math.hypot(x + width / 2 - centre.x, y + height / 2 - centre.y);
  return places.sort((a, b) => covered(a) - covered(b) || distance(b) - distance(a))[0];
}

/** Draws the `buttons` for the selected node beside it. */
export function nodeMenu(model, ui, buttons, { width, height }) {
  if (!width) return null;
  const all = plan(model.edits, model, width, height, ui.why);
  const at = all.boxes.get(ui.node) ?? placeIn(all.field, all.workers.indexOf(ui.node));
  const { x, y } = placeMenu(at, buttons.filter(Boolean).length, all, { width, height });
  const style = { left: `${x}px`, top: `${y}px`, width: `${MENU.width}px` };
  return h(
    'div',
    {
      key: `menu ${ui.node}`,
      class: 'menu',
      role: 'group',
      'aria-label': `actions for ${ui.node}`,
      style,
      ondraw: stay,
    },
    buttons,
  );
}

/** Keeps the menu where it has opened, because its actions move the drawing, and another one would get the next click. */
function stay(menu) {
  menu.style.translate = '';
  const { x, y } = menu.getBoundingClientRect(), place = { x: x + scrollX, y: y + scrollY };
  const size = `${innerWidth} ${innerHeight}`;
  if (menu.opened?.size !== size) menu.opened = { ...place, size };
  menu.style.translate = `${menu.opened.x - place.x}px ${menu.opened.y - place.y}px`;
}

export function yard(model, ui, act, { width, height }) {
  if (!width || !model.nodes.size) return null;
  const { edits } = model, leader = leaderOf(model), all = plan(edits, model, width, height, ui.why);
  const pending = [...model.services.values()].reduce((sum, service) => sum + service.pending, 0);
  const closeMenu = ({ currentTarget, target }) => ui.node && target === currentTarget && act.pick({});
  return h(
    'svg',
    { width, height, role: 'group', 'aria-label': 'nodes and links', class: ui.isBusy && 'still', onclick: closeMenu },
    h('g', { key: 'wires' }, wires(model, all, leader, ui.suggested, act)),
    h('g', { key: 'beats' }, beats(model, all, leader, ui.beats)),
    all.voters.length > 2 &&
      h(
        'g',
        { key: 'centre', class: 'centre' },
        !leader && h('text', { x: all.centre.x, y: all.centre.y + (pending ? -8 : 0) }, 'no leader'),
        pending > 0 &&
          h('text', { class: 'small', x: all.centre.x, y: all.centre.y + 7 }, `${number(pending)} pending`),
      ),
    h('g', { key: 'nodes' }, nodeBoxes(edits, model, all, leader, ui.node, ui.why, act)),
    all.hasCells && cells(model, all, ui, act),
    h('g', { key: 'marks', class: 'marks' }, replicas(edits, model, all, ui.service)),
    all.workers.length > 0 &&
      h(
        'text',
        { key: 'field', class: 'caption', x: 0, y: all.ringHeight + 18 },
        `${plural(all.workers.length, 'worker')}${all.hasCells ? ', shaded by load' : ''}`,
      ),
    all.unit > 1 &&
      h('text', { key: 'unit', class: 'caption end', x: width - 4, y: 12 }, `one mark: ${all.unit} replicas`),
  );
}
