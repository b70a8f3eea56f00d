// The versions of a service: what each has changed, and to which it can return.

const UNVERSIONED = ['replicas', 'force_update']; // a service keeps its number of replicas, whatever version it returns to

function flat(spec, path = '') {
  return Object.entries(spec ?? {}).flatMap(([key, value]) => (
    value && typeof value === 'object' && !Array.isArray(value) ? flat(value, `${path}${key}.`) : [[path + key, JSON.stringify(value)]]));
}

/** A value as people write it: a command is a line, not a list of words. */
export function inWords(value) {
  if (value == null || value === '' || value.length === 0) return 'nothing';
  if (Array.isArray(value) && value.every(one => one.target)) { // ports or volumes
    return value.map(({published, source, target}) => `${published ?? source ?? ''}:${target}`).join(' ');
  }
  if (Array.isArray(value) && value.every(one => typeof one === 'string')) return value.join(' ');
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** What is different in the second of two specs, a line for each field that is not `ignored`. */
export function difference(before, after, ignored = []) {
  const was = new Map(flat(before)), is = new Map(flat(after)), shown = text => inWords(text == null ? null : JSON.parse(text));
  return [...new Set([...was.keys(), ...is.keys()])].filter(key => was.get(key) !== is.get(key) && !ignored.includes(key)).map(key => (
    key === 'force_update' ? 'restarted' : `${key.replace(/^env\./, '')}: ${was.has(key) ? `${shown(was.get(key))} → ` : ''}${shown(is.get(key))}`));
}

const template = spec => JSON.stringify(flat(spec).filter(([key]) => !UNVERSIONED.includes(key)).sort());

/** The current version and earlier ones, newest first. `returns` is what a rollback would change, if it is possible. */
export function versionsOf(service) {
  const {version, spec, earlier = []} = service;
  if (!version) return [];
  const all = [service, ...earlier];
  return all.map((one, i) => {
    const before = all[i + 1], changes = before ? difference(before.spec, one.spec) : [one.version === 1 ? 'first version' : 'oldest stored version'];
    const isOther = all.slice(0, i).every(newer => template(newer.spec) !== template(one.spec));
    const returns = difference(spec, one.spec, ['replicas', 'force_update']);
    return {version: one.version, since: one.version_age_s, author: one.version_author, changes: changes.length ? changes : ['restarted'], returns: i > 0 && isOther ? returns : null};
  });
}
