// The parts of specs that a simulation needs. They are copied by name, so that no credential reaches a saved scenario,
// whichever field holds it.

import { nameInStack } from '../base/words.js';
import { isMapping } from './script.js';

const names = (text) => text.split(' ');
const FIELDS = names(
  'image mode replicas max_concurrent time_limit_s reservations restart replace_after_s depends_on restarts_with ' +
    'simulate update rollback priority autoscale schedule time_zone overlap window_s cluster',
);
const OF_PLACEMENT = names('constraints preferences max_replicas_per_node platforms profile affinities');
const OF_PORT = names('published target protocol mode');
const OF_VOLUME = names('source target read_only anywhere shared');
/** These are not needed to tell whether a change replaces replicas. */
const NO_REPLACEMENT = [...FIELDS, ...names('description labels domains placement backups force_update')];
const JOBS = names('replicated-job global-job cron');

const filterFields = (object, isKept) => Object.fromEntries(Object.entries(object).filter(([name]) => isKept(name)));
const pick = (object, fields) => filterFields(object, (name) => fields.includes(name));
const isEmpty = (value) => typeof value === 'object' && !Object.keys(value).length;

/** Returns a spec for the simulation. With `hasBackups`, volumes keep their backups, in a repository that is made up. */
export function simulatedSpec(spec, hasBackups) {
  const volumes = (spec.volumes ?? []).filter(({ type = 'volume', source }) => type === 'volume' && source);
  const backups = (spec.backups ?? []).filter(({ volume }) => volumes.some(({ source }) => source === volume));
  const parts = {
    placement: pick(spec.placement ?? {}, OF_PLACEMENT),
    ports: (spec.ports ?? []).filter(({ mode }) => mode === 'host').map((port) => pick(port, OF_PORT)),
    volumes: volumes.map((volume) => ({
      ...pick(volume, OF_VOLUME),
      ...((volume.external || volume.exact_name) && { exact_name: true }),
    })),
    backups: hasBackups ? backups.map(({ volume }) => ({ volume, to: '/simulated', password: 'simulated' })) : [],
    // A simulated job would otherwise never end.
    simulate: { ...(JOBS.includes(spec.mode) && { run_s: 1 }), ...spec.simulate },
  };
  return { ...pick(spec, FIELDS), ...filterFields(parts, (name) => !isEmpty(parts[name])) };
}

/** Returns a text that changes when a spec gets new replicas because of a field that the simulation lacks. */
export const omittedFields = (spec) => JSON.stringify(filterFields(spec, (name) => !NO_REPLACEMENT.includes(name)));

/** Returns the merge patch (RFC 7386) that turns one spec into another. */
export function patchBetween(before, after) {
  const patch = {};
  for (const name of Object.keys({ ...before, ...after })) {
    const [old, wanted] = [before[name], after[name] ?? null];
    if (JSON.stringify(old) === JSON.stringify(wanted)) continue;
    patch[name] = isMapping(old) && isMapping(wanted) ? patchBetween(old, wanted) : wanted;
  }
  return patch;
}

/** Returns the argument of the verb `deploy` for specs by the full names of their services. */
export function stackDocument(stack, specs, isLikeCompose) {
  const services = [...specs].map(([name, { image, ...others }]) => [
    nameInStack(name, stack),
    { ...(image && { image }), 'x-raftyard': others },
  ]);
  return { stack, 'x-raftyard': { like_compose: isLikeCompose }, services: Object.fromEntries(services) };
}
