// The past as lanes, one for each voter. Quiet time is folded, so that half a second of an election is as wide as it deserves.

import { h } from '../base/draw.js';
import { votersOf } from '../base/model.js';
import { clock, fitted, labelWidth } from '../base/words.js';

const ARROWS = 600, MOST = 400; // messages and events that fit
const LIVELY = 1e9, FOLD = 2e8; // after an event, this much at full scale; the rest of the gap takes so much room

/** Places on the axis for all times at which something happened. */
export function axis(times, width) {
  const stops = [[times[0], 0]], folds = [];
  for (const t of times) {
    const [last, place] = stops.at(-1);
    if (t <= last) continue;
    if (t - last > LIVELY + FOLD) {
      stops.push([last + LIVELY, place + LIVELY], [t, place + LIVELY + FOLD]);
      folds.push([place + LIVELY + FOLD / 2, t - last]);
    } else stops.push([t, place + t - last]);
  }
  const scale = width / (stops.at(-1)[1] || 1);
  const find = (value, key) => {
    let low = 0, high = stops.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (stops[middle][key] <= value) low = middle;
      else high = middle - 1;
    }
    return low;
  };
  const between = (value, from, to) => {
    const i = find(value, from), a = stops[i], b = stops[i + 1] ?? a;
    const part = b[from] === a[from] ? 0 : Math.max(0, Math.min(1, (value - a[from]) / (b[from] - a[from])));
    return a[to] + part * (b[to] - a[to]);
  };
  return {
    x: (t) => between(t, 0, 1) * scale,
    t: (x) => between(x / scale, 1, 0),
    folds: folds.map(([place, gap]) => [place * scale, gap]),
  };
}

const MEANS = {
  leader: 'leader',
  stale: 'claims to lead',
  stopped: 'stopped',
  paused: 'not responding',
  down: 'unreachable',
  isolated: 'isolated',
  candidate: 'candidate',
  follower: 'follower',
};

export const legend = (hasMessages) =>
  h(
    'p',
    { class: 'legend', key: 'legend' },
    Object.entries(MEANS).filter(([state]) => state !== 'follower').map(([state, words]) =>
      h(
        'span',
        null,
        h(
          'svg',
          { width: 12, height: 8, 'aria-hidden': true },
          h('rect', { class: `span ${state}`, width: 12, height: 8 }),
        ),
        words,
      )
    ),
    hasMessages &&
      h(
        'span',
        null,
        h('svg', { width: 12, height: 8, 'aria-hidden': true }, h('line', { class: 'message', x1: 6, x2: 6, y2: 8 })),
        'message',
      ),
    h('span', null, 'gaps: quiet time'),
  );

/** The events that are in view: the newest ones, or those around the time that is shown. */
function inView(lines, ui) {
  const count = Math.max(8, Math.ceil(Math.min(lines.length, ui.recorded ? lines.length : MOST) / ui.zoom));
  const at = ui.at == null ? lines.length : lines.findIndex((line) => line.until >= ui.at);
  const end = Math.min(lines.length, Math.max(count, at + Math.ceil(count / 2)));
  return lines.slice(Math.max(0, end - count), end);
}

/** Messages of a recorded run as arrows from lane to lane, where they are few enough to tell one from the other. */
function arrows(messages, [from, to], x, y) {
  const shown = messages.filter(([sent, received]) => sent >= from && received <= to);
  if (shown.length > ARROWS) return h('text', { class: 'more', x: 0, y: 11 }, 'zoom in');
  return shown.map(([sent, received, source, target, kind], i) =>
    y(source) != null && y(target) != null &&
    h(
      'line',
      { key: `m${i}`, class: 'message', x1: x(sent), y1: y(source), x2: x(received), y2: y(target) },
      h('title', null, `${kind} from ${source} to ${target}, ${clock(sent, 3)} to ${clock(received, 3)}`),
    )
  );
}

/** When a voter was in which state: an outline for each state, however often it has changed. */
function spans(lane, [start, end, now], x, y, height) {
  const outlines = new Map();
  lane.forEach(([from, state], i) => {
    const to = lane[i + 1]?.[0] ?? now;
    if (to < start || from > end || state === 'gone') return;
    const begin = x(Math.max(from, start)), width = Math.max(1.5, x(Math.min(to, end)) - begin);
    outlines.set(
      state,
      `${outlines.get(state) ?? ''}M${begin.toFixed(1)} ${y}h${width.toFixed(1)}v${height}h${-width.toFixed(1)}z`,
    );
  });
  return outlines;
}

export function timeline(history, ui, act, { width }, now) {
  const { all } = history.lines;
  if (!width || !all.length) return null;
  const isOpen = ui.at != null || Boolean(ui.recorded);
  const names = isOpen ? [...history.lanes.keys()] : votersOf(history.now).filter((name) => history.lanes.has(name));
  const left = isOpen ? labelWidth(names, width) : 64,
    row = isOpen ? 20 : 7,
    top = isOpen ? 18 : 4,
    height = top + names.length * row + 4;
  const recent = inView(all, ui), start = recent[0].t_ns;
  const end = recent.at(-1) === all.at(-1) ? now : recent.at(-1).until;
  const scale = axis([...recent.flatMap((line) => [line.t_ns, line.until]), end], width - left - 8),
    x = (t) => left + scale.x(t);
  const middle = (name) => (names.includes(name) ? top + names.indexOf(name) * row + row / 2 : null);
  const seek = (event) => act.visit(scale.t(event.clientX - event.currentTarget.getBoundingClientRect().left - left));
  return h(
    'svg',
    {
      width,
      height,
      class: isOpen ? 'time open' : 'time',
      role: 'slider',
      tabindex: 0,
      'aria-label': 'time',
      'aria-valuetext': ui.at != null ? clock(ui.at) : 'now',
      'aria-valuemin': 0,
      'aria-valuemax': Math.round(now / 1e6),
      'aria-valuenow': Math.round((ui.at ?? now) / 1e6),
      onwheel: (event) => {
        if (event.ctrlKey || event.shiftKey) {
          event.preventDefault();
          act.zoom(event.deltaY + event.deltaX < 0 ? 2 : 0.5);
        }
      },
      onpointerdown: (event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        seek(event);
      },
      onpointermove: (event) => event.buttons && seek(event),
    },
    names.map((name, i) =>
      h(
        'g',
        { key: name },
        (isOpen || i === 0) &&
          h(
            'text',
            { class: 'name', x: 0, y: isOpen ? top + i * row + 13 : 12 },
            isOpen ? fitted(name, left - 4) : 'Time',
          ),
        [...spans(
          history.lanes.get(name),
          [start, end, now],
          x,
          top + i * row + (isOpen ? 4 : 1),
          row - (isOpen ? 9 : 2),
        )].map(([state, d]) =>
          h('path', { key: state, class: `span ${state}`, d }, h('title', null, `${name}: ${MEANS[state]}`))
        ),
      )
    ),
    isOpen && scale.folds.filter(([place, gap]) => place > 0 && gap > 3e9).map(([place, gap]) =>
      h(
        'g',
        { class: 'fold' },
        h('line', { x1: left + place, x2: left + place, y1: 0, y2: height }),
        h(
          'text',
          { x: left + place, y: 11 },
          gap > 9e10 ? `${Math.round(gap / 6e10)} min` : `${Math.round(gap / 1e9)} s`,
        ),
      )
    ),
    isOpen && ui.recorded && arrows(ui.recorded.messages, [start, end], x, middle),
    ui.at != null && h('line', { key: 'cursor', class: 'cursor', x1: x(ui.at), x2: x(ui.at), y1: 0, y2: height }),
  );
}
