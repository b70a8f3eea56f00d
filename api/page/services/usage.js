// CPU and memory over the last minutes, and the last day. The server knows them from before this page was opened; from then on,
// each look adds what it has found to the minutes.

import { h } from '../base/draw.js';
import { ask } from '../base/rest.js';

const APART_MS = 14_000; // the server measures every 15 s
const KEPT = 60, FEWEST = 12; // samples, and for how many a graph always has room
const DAY_MS = 300_000; // the server averages five minutes
const NONE = { times: [], cpu: [], memory: [] };

export class Usage {
  #samples = new Map();
  #added = 0;
  #day = new Map();
  #asked = -Infinity;

  /** `changed` is called once the past is known. */
  constructor(cluster, changed) {
    [this.cluster, this.changed] = [cluster, changed];
  }

  of(service) {
    return this.#samples.get(service) ?? NONE;
  }

  /** The averages of the last day, as far as the server has told them, and then the last minutes with their peaks. */
  ofDay(service) {
    const day = this.#day.get(service) ?? NONE, recent = this.of(service);
    const earlier = day.times.filter((time) => time < (recent.times[0] ?? Infinity)).length;
    const join = (field) => [...day[field].slice(0, earlier), ...recent[field]];
    return { times: join('times'), cpu: join('cpu'), memory: join('memory') };
  }

  /** Adds what the services of the model use now, if it was measured since. */
  add({ services }) {
    const now = performance.now();
    if (this.#added && now - this.#added < APART_MS) return;
    if (!this.#added) this.#begin();
    this.#added = now;
    const longer = (samples, used) => [...samples, used?.total ?? null].slice(-KEPT);
    for (const [name, { usage }] of services) {
      const { times, cpu, memory } = this.of(name);
      if (usage) {
        this.#samples.set(name, {
          times: [...times, Date.now()].slice(-KEPT),
          cpu: longer(cpu, usage.cpu_milli),
          memory: longer(memory, usage.memory_mib),
        });
      }
    }
    for (const name of this.#samples.keys()) if (!services.has(name)) this.#samples.delete(name);
  }

  #begin() {
    return this.#load('', this.#samples);
  }

  /** For the page of a service, which shows a day. */
  refreshDay() {
    if (performance.now() - this.#asked < DAY_MS) return;
    this.#asked = performance.now();
    this.#load('?hours=24', this.#day);
  }

  async #load(query, samples) {
    try {
      const { ages_s: ages, services } = await ask(`/clusters/${this.cluster}/usage${query}`),
        times = ages.map((age) => Date.now() - age * 1000);
      for (const [name, { cpu_milli: cpu, memory_mib: memory }] of Object.entries(services)) {
        samples.set(name, { times, cpu, memory });
      }
      this.changed();
    } catch { /* Without a leader, the graphs begin now. */ }
  }
}

/** A small line over the samples, for a row of the list. `least` is what the whole height stands for at least, so that noise stays flat. */
export function graph(samples, least, width = 72, height = 20) {
  const most = Math.max(least, ...samples) * 1.1,
    places = Math.max(FEWEST, samples.length),
    step = width / (places - 1),
    first = places - samples.length;
  const y = (value) => height - 1 - (value / most) * (height - 3);
  const points = samples.map((value, i) => value != null && `${((first + i) * step).toFixed(1)} ${y(value).toFixed(1)}`)
    .filter(Boolean);
  return h('svg', {
    class: 'graph',
    viewBox: `0 0 ${width} ${height}`,
    preserveAspectRatio: 'none',
    'aria-hidden': true,
  }, points.length > 1 && h('path', { d: `M${points.join('L')}` }));
}
