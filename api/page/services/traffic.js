// The requests to a service's domains, their errors and their response times, over the last minutes and the last day.

import { chart, DAY, MINUTES, roundUp } from './chart.js';
import { h } from '../base/draw.js';
import { ask } from '../base/rest.js';
import { number } from '../base/words.js';

const RECENT = { ...MINUTES, intervalMs: 60_000 };
const PERIODS = [[RECENT, '', 5000], [{ ...DAY, note: 'Values are for five minutes' }, '?hours=24', 60_000]]; // with how often each is read

const perMinute = (value) => `${number(value < 10 ? Math.round(value * 10) / 10 : Math.round(value))}/min`;
const rate = (name, field) => ({
  name,
  field,
  isRate: true,
  show: perMinute,
  top: (value) => roundUp(Math.max(5, value)),
});
const METRICS = [
  rate('Requests', 'requests'),
  rate('Errors (5xx)', 'errors'),
  {
    name: 'Response time (95 %)',
    field: 'p95_ms',
    show: (ms) => (ms < 1000 ? `${ms} ms` : `${number(ms / 1000)} s`),
    top: (ms) => roundUp(Math.max(50, ms)),
  },
];

/** Turns counts into rates per minute. The last interval is not over, so the end of the one before completes it. */
export function ratesOf({ interval_s: intervalS, ages_s: agesS }, counts) {
  const missing = Math.max(0, 1 - agesS.at(-1) / intervalS);
  const whole = [...counts.slice(0, -1), counts.at(-1) + missing * counts.at(-2)];
  return whole.map((count) => count * 60 / intervalS);
}

export class Traffic {
  #views = [];
  #asked = [];

  /** `changed` is called when more is known. */
  constructor(cluster, service, changed) {
    Object.assign(this, { cluster, service, changed });
  }

  /** Reads what is due. */
  refresh() {
    PERIODS.forEach(async ([, query, everyMs], i) => {
      if (performance.now() - (this.#asked[i] ?? -Infinity) < everyMs) return;
      this.#asked[i] = Infinity; // until the answer, for which a silent host takes some seconds
      const view = await ask(`/clusters/${this.cluster}/services/${encodeURIComponent(this.service)}/traffic${query}`)
        .catch(() => null);
      this.#asked[i] = performance.now();
      if (!view) return;
      this.#views[i] = { ...view, times: view.ages_s.map((age) => Date.now() - age * 1000) };
      this.changed();
    });
  }

  /** The parts for the grid of CPU and memory. Nothing until there has been a request. */
  draw() {
    if (!this.#views.some((view) => view.requests.some(Boolean))) return null;
    const valuesOf = (view, { field, isRate }) => (isRate ? ratesOf(view, view[field]) : view[field]);
    const part = (metric) =>
      h(
        'div',
        { key: metric.field },
        h('h2', null, metric.name),
        h('b', null, this.#summarize(metric)),
        PERIODS.map(([period], i) =>
          this.#views[i] && chart(this.#views[i].times, valuesOf(this.#views[i], metric), metric, period)
        ),
      );
    return [
      METRICS.map(part),
      (this.#views[0]?.omitted ?? []).map((text) => h('p', { key: text, class: 'soft' }, `Incomplete: ${text}.`)),
    ];
  }

  #summarize({ field, isRate, show }) {
    const values = this.#views[0]?.[field] ?? [], latest = values.findLast((value) => value != null);
    if (latest == null) return '–';
    return isRate ? `${number(values.reduce((sum, count) => sum + count))} in 15 min` : show(latest);
  }
}
