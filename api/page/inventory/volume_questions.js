// The questions before a volume is restored or moved. `home` are the nodes that have its data now.

import { nameOf } from '../base/host_names.js';
import { ask } from '../base/rest.js';
import { some } from './sheet.js';
import { age, bytes } from '../base/words.js';

const isHome = (machine, home) => machine.nodes.some((node) => home.includes(node));

/** Machines as options: one of their nodes, and their name. */
const optionsOf = (chosen, all) => chosen.map((machine) => [machine.nodes[0], nameOf(machine, all)]);

export async function restoreQuestion({ actions, cluster }, { name, pool, services }, home, machines) {
  const { restore_problem: problem, results: backups, to_restore: chosen, other_choice: other } = await ask(
    `/clusters/${cluster}/volumes/${encodeURIComponent(name)}/backups`,
  );
  if (!backups.length) throw new Error(`There is no backup of ${name}.`);
  const own = machines.find((machine) => isHome(machine, home));
  const hosts = optionsOf(
    machines.filter((machine) => machine.is_reachable && (machine === own || machine.availability === 'active')),
    machines,
  );
  if (!hosts.length) throw new Error(`No host can take ${name} at the moment.`);
  const dateOf = (time) => new Date(time).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' });
  const isDamaged = (id) => Boolean(backups.find((backup) => backup.id === id).is_damaged);
  const isUnpaused = (id) => Boolean(backups.find((backup) => backup.id === id).is_unpaused);
  const textOf = (
    { id, age_s: since, is_empty: isEmpty, is_replaced: isReplaced, lacks, release, size_mib: size, time },
  ) =>
    [
      dateOf(time),
      since != null && `${age(since)} old`,
      isEmpty ? 'empty' : size != null && bytes(size),
      isDamaged(id) && 'damaged',
      lacks && 'incomplete',
      isUnpaused(id) && 'not paused',
      release && `before release ${release}`,
      isReplaced && 'replaced by a restore',
    ].filter(Boolean).join(' · ');
  const lacksOf = (id) => backups.find((backup) => backup.id === id).lacks;
  const linesFor = (id, node, present) => [
    `Everything written since ${
      dateOf(backups.find((backup) => backup.id === id).time)
    } will be missing from the volume.`,
    lacksOf(id) && `This backup lacks ${some(lacksOf(id))}, which is not restored.`,
    isDamaged(id) && 'This backup is damaged: restic has cut lost data out of its files. Only the rest is restored.',
    isUnpaused(id) && 'This backup may be inconsistent, because it could not pause its services.',
    id === chosen && other &&
    `The other choice is the backup of ${textOf(backups.find((backup) => backup.id === other))}.`,
    present === 'discard' && !isDamaged(id)
      ? 'The current data on that host is lost permanently.'
      : home.includes(node) && 'The current data is backed up first.',
    pool && !home.includes(node) &&
    `The copies of ${pool.stack} are probably newer than this backup, and will no longer be used for a failover.`,
    own && !own.is_reachable &&
    `${nameOf(own, machines)} is unreachable, but may have newer data. If it is only restarting, wait for it instead.`,
    services.length > 0 && `${some(services)} ${services.length > 1 ? 'are' : 'is'} stopped until the data is back.`,
  ];
  const fields = [
    { label: 'Backup', options: backups.map((backup) => [backup.id, textOf(backup)]), value: chosen ?? backups[0].id },
    { label: 'Host', options: hosts, value: own?.is_reachable ? own.nodes[0] : hosts[0][0] },
  ];
  // The last attempt may have failed because the repository is full.
  if (problem) {
    fields.push({
      label: 'Current data',
      options: [['save', 'Back it up first'], ['discard', 'Discard it']],
      value: 'save',
    });
  }
  return {
    title: `Replace the data of ${name} with a backup?`,
    fields,
    linesFor,
    confirm: 'Restore',
    isDanger: true,
    requestsFor: (id, node, present) => [actions.restoreVolume(name, id, node, present === 'discard' || isDamaged(id))],
  };
}

export function moveQuestion({ actions }, { name, pool, services }, home, machines) {
  const options = optionsOf(
    machines.filter((machine) => machine.is_reachable && machine.availability === 'active' && !isHome(machine, home)),
    machines,
  );
  if (!options.length) throw new Error(`No other host can take ${name} at the moment.`);
  const linesFor = (node) => {
    const free = machines.find(({ nodes }) => nodes[0] === node).usage?.disk_free_mib,
      [runs, stops, their] = services.length > 1 ? ['keep', 'stop', 'Their'] : ['keeps', 'stops', 'Its'];
    return [
      services.length > 0 &&
      `${
        some(services)
      } ${runs} running while the data is copied, and ${stops} for the last changes. ${their} other volumes move, too.`,
      pool && `All volumes of ${pool.stack} move together, with their services.`,
      free != null && `${new Map(options).get(node)} has ${bytes(free)} free.`,
    ];
  };
  return {
    title: `Move ${name} to another host?`,
    fields: [{ label: 'Host', options, value: options[0][0] }],
    linesFor,
    confirm: 'Move',
    requestsFor: (node) => [actions.moveVolume(name, node, new Map(options).get(node))],
  };
}
