// The words for releases, in their list, in the history, and in the questions before a rollback.

const OUTCOMES = {
  worked: { word: 'worked', level: 'well' },
  'in-progress': { word: 'in progress', level: 'wait' },
  failed: { word: 'failed', level: 'bad' },
  crashing: { word: 'kept crashing', level: 'bad' },
};

export const outcomeOf = (outcome) => OUTCOMES[outcome] ?? { word: outcome, level: 'off' };

export const shortCommit = (commit) => commit.replace(/^(\w{7})\w*/, '$1');

/** A line for the services that have the same change: `web, worker: image shop:2`. */
export function groupChanges(changes, stack) {
  const services = new Map();
  for (const [name, change] of Object.entries(changes).sort()) {
    services.set(change, [
      ...services.get(change) ?? [],
      name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name,
    ]);
  }
  return [...services].map(([change, names]) => `${names.join(', ')}: ${change}`);
}

/** The sentence for the event of a release, which has the names of the changed fields. */
export function releaseSentence({ stack, release, restores, commit, changes, images }) {
  const describe = (name) =>
    changes[name].map(
      (field) => (field === 'image' && images[name] ? `image ${images[name]}` : field.replace(/^env\./, 'variable ')),
    ).join(', ');
  const described = Object.fromEntries(Object.keys(changes).map((name) => [name, describe(name)]));
  const details = [
    restores && `rollback to ${restores}`,
    ...groupChanges(described, stack),
    commit && `commit ${shortCommit(commit)}`,
  ].filter(Boolean);
  return `Release ${release} of ${stack}${details.length ? ` (${details.join('; ')})` : ''}`;
}

/** A backup before a release. */
export function describeBackup({ volume, state, id, problem }) {
  if (state === 'made') return `${volume} was backed up first, as ${id}`;
  return state === 'failed' ? `${volume} was not backed up first: ${problem}` : `${volume} is being backed up first`;
}

/** How to get back the data that undone releases may have damaged. */
export function restoreAdvice({ undoing_backups: backups = [] }) {
  const lines = backups.map((
    { volume, release, command, problem },
  ) => (command
    ? `If ${volume} is damaged, restore its backup from before release ${release} afterwards: ${command}`
    : `${volume} has no backup from before release ${release}: ${problem}`)
  );
  return backups.some(({ command }) => command)
    ? [...lines, 'Later writes are then only in the replaced data.']
    : lines;
}
