// The versions of a service: what each has changed.

function flat(spec, path = '') {
  return Object.entries(spec ?? {}).flatMap(([key, value]) => (
    value && typeof value === 'object' && !Array.isArray(value)
      ? flat(value, `${path}${key}.`)
      : [[path + key, JSON.stringify(value)]]
  ));
}

/** A value as people write it: a command is a line, not a list of words. */
export function inWords(value) {
  if (value == null || value === '' || value.length === 0) return 'nothing';
  if (Array.isArray(value) && value.every((one) => one.target)) { // ports or volumes
    return value.map(({ published, source, target }) => `${published ?? source ?? ''}:${target}`).join(' ');
  }
  if (Array.isArray(value) && value.every((one) => typeof one === 'string')) return value.join(' ');
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** What is different in the second of two specs, a line for each field that is not `ignored`. */
export function difference(before, after, ignored = []) {
  const was = new Map(flat(before)),
    is = new Map(flat(after)),
    shown = (text) => inWords(text == null ? null : JSON.parse(text));
  return [...new Set([...was.keys(), ...is.keys()])].filter((key) =>
    was.get(key) !== is.get(key) && !ignored.includes(key)
  ).map((key) => (
    key === 'force_update'
      ? 'restarted'
      : `${key.replace(/^env\./, '')}: ${was.has(key) ? `${shown(was.get(key))} → ` : ''}${shown(is.get(key))}`
  ));
}

/** A line if two versions have different images under the same name, as builds do. */
export function imageChange(before, after) {
  const [was, is] = [before, after].map((version) => version.exact_image?.split(':').at(-1).slice(0, 12));
  return Boolean(was && is) && was !== is && before.spec.image === after.spec.image && `image: ${was} → ${is}`;
}

/** What distinguishes two releases whose specs look the same. */
function unseenChange(before, after) {
  const isSameBuild = before.spec.force_update === after.spec.force_update;
  return isSameBuild && JSON.stringify(after.spec).includes('<hidden>') ? 'a hidden value' : 'another image';
}

/** The current version and earlier ones, newest first. `isOwn`: it is more than a restart or scaling of the one before. */
export function versionsOf(service) {
  const all = service.version ? [service, ...service.earlier ?? []] : [];
  return all.map((one, i) => {
    const before = all[i + 1], isOwn = !before || before.release !== one.release;
    const changes = before
      ? [imageChange(before, one), ...difference(before.spec, one.spec, ['force_update'])].filter(Boolean)
      : [one.version === 1 ? 'first version' : 'oldest stored version'];
    return {
      ...one,
      since: one.version_age_s,
      author: one.version_author,
      isOwn,
      changes: changes.length ? changes : [isOwn ? unseenChange(before, one) : 'restarted'],
    };
  });
}
