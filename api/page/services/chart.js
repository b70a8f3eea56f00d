// A measurement over a period, with its scale, times and peak.

import { h } from '../base/draw.js';

const WIDTH = 200, HEIGHT = 48;
const GAP = 3; // so many intervals without a sample interrupt the line
const format = (options) => new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', ...options }).format;

export const MINUTES = { name: '15 minutes', ms: 900_000, intervalMs: 15_000, showTime: format() };
export const DAY = {
  name: '24 hours',
  ms: 86_400_000,
  intervalMs: 300_000,
  showTime: format({ weekday: 'short' }),
  note: 'Older values are averages of five minutes',
};

export const roundUp = (value) =>
  [1, 2, 5, 10].map((step) => step * 10 ** Math.floor(Math.log10(value))).find((round) => round >= value);

/** `values` were measured at `times`, in ms since 1970. The metric has a `name`, `show` for a value, and `top` for the end of its scale. */
export function chart(times, values, metric, period, now = Date.now()) {
  const start = now - period.ms, { name, show } = metric, { showTime } = period;
  const samples = values.map((value, i) => ({ value, time: times[i] })).filter(({ value, time }) =>
    value != null && time >= start
  );
  if (!samples.length) return null;
  const peak = samples.reduce((highest, sample) => (sample.value > highest.value ? sample : highest)),
    top = metric.top(peak.value);
  const place = ({ time, value }) =>
    `${((time - start) / period.ms * WIDTH).toFixed(1)} ${((1 - value / top) * HEIGHT).toFixed(1)}`;
  const continues = (i) => i > 0 && samples[i].time - samples[i - 1].time < GAP * period.intervalMs;
  return h(
    'figure',
    { key: period.name, class: 'chart', 'aria-label': `${name} over ${period.name}`, title: period.note },
    h(
      'figcaption',
      null,
      h('span', null, period.name),
      h('span', { class: 'peak' }, `peak ${show(peak.value)}, ${showTime(peak.time)}`),
    ),
    h('div', { class: 'scale-of' }, h('span', null, show(top)), h('span', null, '0')),
    h(
      'svg',
      { class: 'graph', viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': true },
      h('path', {
        d: samples.map((sample, i) => (continues(i) ? `L${place(sample)}` : `M${place(sample)}h0`)).join(''),
      }),
    ),
    h('div', { class: 'times' }, h('span', null, showTime(start)), h('span', null, showTime(now))),
  );
}
