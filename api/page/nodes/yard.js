// The drawing: nodes, the replicas on them, and the links between voters, in real pixels so that text is never scaled.

import { h, memo } from '../base/draw.js';
import { leaderOf, link, votersOf } from '../base/model.js';
import { fitted, number, plural, role } from '../base/words.js';

const SHAPES = ['M1 1h8v8h-8z', 'M5 .4a4.6 4.6 0 1 0 .01 0z', 'M5 .6L9.8 9.2H.2z', 'M5 0L10 5 5 10 0 5z'];
const MARKS = 120; // on a node; a node with more services than that does not show them all
const LINE = 13; // px, of a reason
const TILES = 200; // workers; more of them are cells that show load only
const move = (x, y, size) => `translate(${x.toFixed(1)}px, ${y.toFixed(1)}px)${size ? ` scale(${size / 10})` : ''}`;

const mark = (look, props = {}) =>
  h('path', { d: SHAPES[look % 4], ...props, class: `mark look${look % 7} ${props.class ?? ''}` });
export const icon = (look) => h('svg', { class: 'icon', viewBox: '-1 -1 12 12', 'aria-hidden': true }, mark(look));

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
  const ringHeight = workers.length ? Math.min(height * 0.56, 330) : height;
  const boxWidth = Math.max(100, Math.min(186, width * (voters.length > 5 ? 1.7 / voters.length : 0.29)));
  let marks = most(voters) / unit + Math.min(MARKS, model.services.size) * (unit > 1);
  marks = Math.min(marks, MARKS);
  const longest = Math.max(0, ...Object.values(why).map((reason) => reason.length)) * 6; // px
  const top = longest ? 32 + LINE * Math.min(4, Math.ceil(longest / (boxWidth - 16))) : 46;
  const cell = [15, 13, 11, 9, 7].find((size) =>
    Math.ceil(marks / Math.floor((boxWidth - 14) / size)) * size <= ringHeight * 0.17
  ) ?? 7;
  const columns = Math.floor((boxWidth - 14) / cell);
  const boxHeight = top + Math.max(2, Math.ceil(marks / columns)) * cell + 12;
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
  const field = workers.length ? grid(workers.length, width, height - ringHeight - 30, ringHeight + 26) : null;
  if (field && !hasCells) {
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

function wires(model, { boxes, voters }, leader, act) {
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
      const hint = () => act.hint('toggle', a, b);
      return h(
        'g',
        {
          key: link(a, b),
          class: `wire ${[a, b].includes(leader?.node) ? 'led' : ''}`,
          ...pressable(says, () => act.toggle(a, b)),
          onmouseenter: hint,
          onfocus: hint,
        },
        h('title', null, says),
        half(from, there),
        half(to, back),
        (there || back) && h('path', { class: 'cross', d: `M${middle.x - 5} ${middle.y - 5}l10 10m0 -10l-10 10` }),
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
  const classes = [
    'node',
    claim && (claim.node === leader.node ? 'leader' : 'stale'),
    isDown && 'down',
    node.role === 'candidate' && 'candidate',
    node.availability !== 'active' && 'away',
    picked === name && 'picked',
    at.votes || 'worker',
  ];
  const load = node.load ?? held.get(name) ?? 0, why = whyNot[node.address];
  const says = `${name}: ${what}, ${load} of ${plural(node.capacity ?? 0, 'slot')} used${why ? `; ${why}` : ''}`;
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
      h('text', { class: 'name', x: 8, y: 15.5 }, fitted(name, at.width - 12, 12)),
      why
        ? h(
          'foreignObject',
          { class: 'why', x: 8, y: 26, width: at.width - 16, height: at.top - 30 },
          h('div', null, why),
        )
        : h('text', { class: 'role', x: 8, y: 37 }, what),
      !why &&
      h(
        'text',
        { class: 'fact', x: at.width - 8, y: 37 },
        at.width > 128 || what.length < 8 ? `term ${claim?.term ?? node.term ?? '?'}` : '',
      ),
    ],
    !at.votes && at.width > 30 &&
      h(
        'text',
        { class: 'name', x: 4, y: 12 },
        fitted(at.width > 100 ? name : name.replace(/^\D*/, '') || name, at.width - 6, 12),
      ),
    !at.votes && at.width > 60 && h('text', { class: 'fact', x: at.width - 4, y: 12 }, what === 'worker' ? '' : what),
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
        mark(service.look, {
          key: `${name} ${i}`,
          style: { transform: move(x, y, size - 1.5) },
          class: `${node ? '' : 'pending'} ${selected && selected !== name ? 'dim' : ''}`,
        }),
      );
    });
  }
  return marks;
});

export function yard(model, ui, act, { width, height }) {
  if (!width || !model.nodes.size) return null;
  const { edits } = model, leader = leaderOf(model), all = plan(edits, model, width, height, ui.why);
  const pending = [...model.services.values()].reduce((sum, service) => sum + service.pending, 0);
  return h(
    'svg',
    { width, height, role: 'group', 'aria-label': 'nodes and links', class: ui.isBusy && 'still' },
    h('g', { key: 'wires' }, wires(model, all, leader, act)),
    h('g', { key: 'beats' }, beats(model, all, leader, ui.beats)),
    all.voters.length > 2 &&
      h(
        'g',
        { key: 'centre', class: 'centre' },
        h(
          'text',
          { x: all.centre.x, y: all.centre.y + (pending ? -8 : 0) },
          leader ? `term ${leader.term}` : 'no leader',
        ),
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
