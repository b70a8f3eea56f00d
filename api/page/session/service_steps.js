// The steps of a saved scenario that concern services, stacks and volumes. Specs are taken from the server's answers, in
// which variables and defaults have been applied.

import { need } from './script.js';
import { omittedFields, patchBetween, simulatedSpec, stackDocument } from './simulated_specs.js';

export const SETTLE_NS = 6e9; // for replicas to start, and for their version to count as working

const outline = (spec, ...ignored) => JSON.stringify(Object.entries(spec).filter(([name]) => !ignored.includes(name)));

export class ServiceSteps {
  #script;
  #nodes;
  #hasEngine;
  #services = new Map(); // {stack, spec, revisions}
  #missing = new Map(); // descriptions of services that are still to be created
  #earlier = new Map(); // by stack, or service without one: its outline before its last change
  #updates = new Map(); // by service: `started` or `paused`
  #backedUp = new Set();

  /** `nodes` are the NodeSteps of the same script. Only with an engine, the simulation has backups. */
  constructor(script, nodes, hasEngine) {
    [this.#script, this.#nodes, this.#hasEngine] = [script, nodes, hasEngine];
  }

  /** What each verb adds to the script, for its argument in an action, and the entry of the session. */
  verbs = {
    update: (_, { answer }) => this.#update(answer),
    deploy: (stack, { answer }) => this.#deploy(stack, answer.services),
    rollback: (name, { answer }) =>
      this.#rollBack({ rollback: { of: name, confirm: true } }, () => this.#update(answer)),
    rollback_stack: (stack, { answer }) =>
      this.#rollBack({ rollback_stack: { of: stack, confirm: true } }, () => this.#deploy(stack, answer.services)),
    scale: (name, { action }) => {
      const { spec } = this.#service(name), { min = 1, max } = spec.autoscale ?? { min: 0, max: Infinity };
      spec.replicas = Math.max(min, Math.min(max, action.replicas));
      this.#script.add({ scale: { [name]: spec.replicas } });
    },
    restart_service: (name) => {
      this.#onService('restart_service', name);
      this.#updates.set(name, 'started');
    },
    stop_service: (name) => this.#onService('stop_service', name),
    start_service: (name) => this.#onService('start_service', name),
    pause_update: (name) => {
      need(this.#updates.get(name) === 'started', 'the update did not begin on this page');
      this.#onService('pause_update', name);
      this.#updates.set(name, 'paused');
    },
    resume_update: (name) => {
      need(this.#updates.get(name) === 'paused', 'the update was not paused on this page');
      this.#onService('resume_update', name);
      this.#updates.set(name, 'started');
    },
    run_now: (name) => {
      // The simulation has another time of day, so a scheduled run may be in the way.
      const { overlap = 'forbid' } = this.#service(name).spec;
      if (overlap === 'forbid') {
        this.#script.add({ eventually: `service(${JSON.stringify(name)}).placed == 0`, within: '1h' });
      }
      this.#onService('run_now', name);
    },
    delete: (name) => {
      this.#onService('delete', name);
      this.#services.delete(name);
      this.#earlier.delete(name);
    },
    undeploy: (stack) => {
      const names = this.#namesIn(stack);
      need(names.length, 'the scenario lacks the stack');
      this.#script.add({ undeploy: stack });
      for (const name of names) this.#services.delete(name);
      this.#earlier.delete(stack);
    },

    backup: (volume) => {
      this.#awaitVolume(volume, 'backups');
      this.#script.add({ backup: volume, within: '1m' });
      this.#backedUp.add(volume);
    },
    restore_volume: ({ volume, on, accept_loss }) => {
      const restore = { volume, ...(on && { on: this.#nodes.nameOf(on) }), accept_loss };
      if (!this.#backedUp.has(volume)) this.verbs.backup(volume);
      this.#script.add({ restore, within: '5m' });
    },
    use_volume: ({ volume, node }) => {
      this.#awaitVolume(volume, 'volumes');
      this.#script.add({ use_volume: { volume, node: this.#nodes.nameOf(node), accept_loss: true } });
    },
  };

  #service(name) {
    need(this.#services.has(name), 'the scenario lacks the service');
    return this.#services.get(name);
  }

  #onService(verb, name) {
    this.#service(name);
    this.#script.add({ [verb]: name });
  }

  #namesIn(owner) {
    return [...this.#services].filter(([name, { stack }]) => (stack ?? name) === owner).map(([name]) => name).sort();
  }

  /** Waits for a volume, which a spec has to name in this `field`. */
  #awaitVolume(volume, field) {
    const has = ({ stack, spec }) =>
      spec[field]?.some(({ source, volume: name = source }) => [name, `${stack}_${name}`].includes(volume));
    need([...this.#services.values()].some(has), 'the scenario lacks the volume or its backups');
    this.#script.wait(SETTLE_NS); // A volume only exists once its replica has started.
  }

  /** Adds steps for the services that were created elsewhere, as soon as there can be a leader. */
  createMissing(found) {
    if (found?.size) this.#missing = found;
    const all = [...this.#missing.values()].filter((service) => !service.is_leaving);
    const unknown = all.filter(({ name }) => !this.#services.has(name));
    if (unknown.length && !this.#nodes.awaitLeader()) return;
    for (const service of unknown) {
      if (this.#services.has(service.name)) continue;
      if (service.stack) this.#deploy(service.stack, all.filter(({ stack }) => stack === service.stack));
      else this.#update(service);
    }
    if (unknown.length) this.#script.wait(SETTLE_NS);
    this.#missing = new Map();
  }

  /** Notes a service as the server describes it, and returns its spec in the scenario. */
  #note({ name, spec: whole, stack, version }) {
    const before = this.#services.get(name), revisions = before?.revisions ?? new Map(), omitted = omittedFields(whole);
    // A change of omitted fields has to replace the replicas, too.
    if (!revisions.has(omitted)) revisions.set(omitted, before ? version : 0);
    const spec = simulatedSpec(whole, this.#hasEngine);
    if (revisions.size > 1) spec.force_update = revisions.get(omitted);
    this.#services.set(name, { stack, spec, revisions });
    if (!before) this.#updates.delete(name);
    else if (outline(before.spec, 'replicas') !== outline(spec, 'replicas')) this.#updates.set(name, 'started');
    return spec;
  }

  #update(service) {
    const { name, stack } = service, before = this.#services.get(name)?.spec;
    need(before || !stack, 'the scenario lacks the stack');
    this.#earlier.set(stack ?? name, this.#outlineOf(stack ?? name));
    this.#script.add({ update: { [name]: patchBetween(before ?? {}, this.#note(service)) } });
    if (service.is_stopped && !before) this.#script.add({ stop_service: name });
  }

  #deploy(stack, described) {
    const services = described.filter((service) => !service.is_leaving);
    this.#earlier.set(stack, this.#outlineOf(stack));
    const specs = new Map(services.map((service) => [service.name, this.#note(service)]));
    for (const name of this.#namesIn(stack)) if (!specs.has(name)) this.#services.delete(name);
    this.#script.add({ deploy: stackDocument(stack, specs, services.some((service) => service.like_compose)) });
    const stopped = services.filter((service) => service.is_stopped).map(({ name }) => name);
    if (stopped.length) this.#script.add({ stop_service: stopped });
  }

  /** Adds the `step` of a rollback if it undoes the scenario's last change. Otherwise, the simulation might not know the
   *  version, so the steps remain with which `write` brings it about. */
  #rollBack(step, write) {
    const { of: name } = Object.values(step)[0], owner = this.#services.get(name)?.stack ?? name;
    const earlier = this.#earlier.get(owner), current = this.#outlineOf(owner), length = this.#script.lines.length;
    write();
    if (earlier !== current && earlier === this.#outlineOf(owner)) this.#script.lines.splice(length, Infinity, step);
    this.#earlier.delete(owner);
  }

  /** Returns a text that is the same for releases between which there is nothing to roll back. */
  #outlineOf(owner) {
    return this.#namesIn(owner).map((name) => name + outline(this.#service(name).spec, 'replicas', 'force_update'))
      .join();
  }
}
