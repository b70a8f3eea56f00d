// The volumes of a cluster: where each is, who uses it, and how safe its data is.

import { h } from '../base/draw.js';
import { machinesOf, nameOf } from '../base/host_names.js';
import { all, Listing } from './listing.js';
import { opener } from '../services/questions.js';
import { button, cell, heading, nothing, row, serviceLink, sheet, some, titled } from './sheet.js';
import { stateMark } from '../services/states.js';
import { moveQuestion, restoreQuestion } from './volume_questions.js';
import { age, bytes, number, plural } from '../base/words.js';

const COLUMNS = [
  ['what', 'Volume'],
  ['where', 'Host'],
  ['count', 'Size'],
  ['how', 'Last backup'],
  ['next', 'Next backup'],
  ['trial', 'Weekly check'],
  ['buttons', 'Actions'],
];
const JOBS = { backup: 'backing up', restore: 'restoring' };
const USERS = 3;

const isMoving = ({ move }) => Boolean(move) && move.state !== 'failed';
const isBusy = (volume) => isMoving(volume) || Boolean(volume.backups?.under_way);
/** Backups outlast the service that had their settings. */
const backupsOf = (volume) => volume.backups ?? volume.former_backups;
const hasNoBackup = (volume) => backupsOf(volume)?.age_s == null || (!volume.backups && volume.services.length > 0);
/** The copies with which replicas run, or might. */
const inUse = ({ copies }) => copies.filter((copy) => ['current', 'undecided'].includes(copy.data) && !copy.is_missing);
const poolCopies = ({ pool }) => pool?.copies ?? [];
const isAway = (volume) => !inUse(volume).some((copy) => copy.is_reachable);

export class Volumes {
  static title = 'volumes';
  static keys = [['b', 'back up the volume'], ['r', 'restore it'], ['m', 'move it to another host'], [
    'x',
    'cancel that',
  ]];
  #app;
  #changed;
  #sizes = new Map(); // by name, in MiB
  #measured = null; // the volumes that these are the sizes of
  #isMeasuring = false;

  constructor(app, changed) {
    [this.#app, this.#changed] = [app, changed];
    const volumes = new Listing(
      () => all(`/clusters/${app.cluster}/volumes`, '&sizes=false'),
      (found) => (found.some(isBusy) ? 0 : found.some(({ pool }) => pool) ? 5 : 30),
      () => {
        this.#measure();
        changed();
      },
    );
    this.listings = [volumes, new Listing(() => machinesOf(app.cluster), () => Infinity, changed)];
  }

  get items() {
    return this.listings[0].items;
  }

  get #machines() {
    return this.listings[1].items ?? [];
  }

  /** Engines look at every file for this. So it happens once, and again when volumes have come, moved or been restored. */
  async #measure() {
    const places = JSON.stringify(
      this.items?.map((volume) => [volume.name, volume.nodes, isAway(volume), volume.backups?.under_way === 'restore']),
    );
    if (!this.items?.length || places === this.#measured || this.#isMeasuring) return;
    [this.#measured, this.#isMeasuring] = [places, true];
    for (const volume of await all(`/clusters/${this.#app.cluster}/volumes`).catch(() => [])) {
      const size = inUse(volume)[0]?.size_mib;
      if (size != null) this.#sizes.set(volume.name, size);
    }
    this.#isMeasuring = false;
    this.#changed();
  }

  filters = [['All', () => true], ['Needs attention', (volume) => Boolean(troubleOf(volume))], [
    'No backups',
    hasNoBackup,
  ]];

  words(volume) {
    return [volume.name, ...volume.services, ...this.#hostsOf(volume), backupOf(volume).word];
  }

  summary() {
    return this.#sizes.size > 0 &&
      bytes(this.items.reduce((total, { name }) => total + (this.#sizes.get(name) ?? 0), 0));
  }

  table(shown) {
    if (!this.items.length) {
      return nothing('There are no volumes', 'A volume appears here as soon as a replica has used it.');
    }
    return [
      shown.some((volume) => !backupsOf(volume)) &&
      h(
        'p',
        { key: 'how', class: 'hint' },
        'For backups, add ',
        h('code', null, 'x-raftyard: {backup: …}'),
        ' to a volume in its Compose file.',
      ),
      sheet('volumes', COLUMNS, shown.map((volume) => this.#row(volume))),
    ];
  }

  #hostOf(node) {
    const machine = this.#machines.find(({ nodes }) => nodes.includes(node));
    return machine ? nameOf(machine, this.#machines) : node;
  }

  #hostsOf(volume) {
    return inUse(volume).map(({ nodes }) => nodes.length && this.#hostOf(nodes[0])).filter(Boolean);
  }

  #row(volume) {
    const { name, services } = volume,
      backups = backupsOf(volume),
      backup = backupOf(volume),
      trouble = troubleOf(volume),
      hosts = this.#hostsOf(volume);
    const users = services.slice(0, USERS).map((service, i) => [i > 0 && ', ', serviceLink(this.#app, service)]);
    const expiry = volume.kept_for_s == null ? '' : `, deleted in ${age(volume.kept_for_s)}`;
    const kept = volume.removed_service && `left by ${volume.removed_service}${expiry}`;
    return row(
      name,
      trouble?.level ?? (hasNoBackup(volume) ? 'warn' : 'well'),
      heading(
        name,
        kept ||
          (services.length
            ? ['used by ', users, services.length > USERS && ` and ${number(services.length - USERS)} more`]
            : 'no service uses it'),
      ),
      titled(
        'where',
        'Host',
        hosts.length ? some(hosts) : '–',
        this.#place(volume),
        poolCopies(volume).map((copy) => this.#copy(copy)),
      ),
      titled('count', 'Size', bytes(this.#sizes.get(name))),
      titled(
        'how',
        'Last backup',
        stateMark(backup),
        h('small', null, backup.note),
        backups?.to && h('small', { class: 'destination' }, `to ${backups.to}`),
      ),
      titled('next', 'Next backup', nextOf(volume)),
      titled('trial', 'Weekly check', checkOf(backups)),
      cell('buttons', this.#buttons(volume)),
      trouble?.note && h('span', { role: 'cell', class: 'note' }, this.#app.hosts.inText(trouble.note)),
    );
  }

  /** What there is to say besides the name of its host. */
  #place(volume) {
    const { copies, move } = volume,
      standbys = copies.filter((copy) => copy.is_standby),
      others = copies.length - inUse(volume).length - standbys.length;
    if (isMoving(volume)) {
      return h(
        'small',
        null,
        `moving to ${this.#hostOf(move.node)}${
          move.total_mib ? `: ${bytes(move.done_mib)} of ${bytes(move.total_mib)}` : ''
        }`,
      );
    }
    if (isAway(volume)) return h('small', { class: 'bad' }, inUse(volume).length ? 'unreachable' : 'no data');
    const more = [
      standbys.length > 0 &&
      `${standbys.length > 1 ? 'standbys' : 'a standby'} on ${
        some(standbys.map(({ nodes }) => this.#hostOf(nodes[0])))
      }`,
      others > 0 && `leftover data on ${plural(others, 'other host')}`,
    ].filter(Boolean);
    return more.length > 0 && h('small', null, more.join(', '));
  }

  /** One of the copies that its stack has on other hosts. */
  #copy({ age_s: since, exists, node, problem }) {
    const state = since != null ? `${age(since)} old` : exists ? 'age unknown' : 'not complete';
    return h('small', { class: problem ? 'bad' : null }, `copy on ${this.#hostOf(node)}: ${state}`);
  }

  #buttons(volume) {
    const app = this.#app, { actions, run } = app, { backups, name } = volume, job = backups?.under_way;
    const asks = (question) => () => opener(app)(question)(app, volume, inUse(volume)[0]?.nodes ?? [], this.#machines);
    if (isMoving(volume)) return button(app, 'x', 'Cancel move', name, () => run(actions.cancelMove(name)));
    if (JOBS[job] && !isAway(volume)) {
      return button(app, 'x', `Cancel ${job}`, name, () => run(actions.cancelJob(name, job)));
    }
    return [
      backups && !isAway(volume) && button(app, 'b', 'Back up', name, () => run(actions.backUp(name))),
      backups?.count > 0 && button(app, 'r', 'Restore…', name, asks(restoreQuestion)),
      !isAway(volume) && !volume.has_standbys && this.#machines.length > 1 &&
      button(app, 'm', 'Move…', name, asks(moveQuestion)),
    ];
  }
}

/** {word, level, note} of the backups of a volume. */
function backupOf(volume) {
  const backups = backupsOf(volume);
  if (!backups) return { word: 'no backups', level: 'warn' };
  const { age_s: since, count, is_overdue: isOverdue, problem, under_way: job } = backups,
    last = since == null ? 'none yet' : `${age(since)} ago`;
  if (isOverdue || problem) {
    return {
      word: problem ? 'failed' : 'overdue',
      level: 'bad',
      note: since == null ? 'there is none yet' : `the newest is ${age(since)} old`,
    };
  }
  if (JOBS[job]) return { word: JOBS[job], level: 'wait', note: last };
  if (backups.lacks?.length) return { word: 'incomplete', level: 'bad', note: last };
  return since == null ? { word: last, level: 'warn' } : { word: last, level: 'well', note: plural(count, 'backup') };
}

function nextOf({ backups, former_backups: former }) {
  if (former) {
    return [h('span', { class: 'soft' }, 'none'), h('small', null, 'until it is deployed with backups again')];
  }
  if (!backups) return '–';
  if (!backups.next_backup) return h('span', { class: 'soft' }, 'not scheduled');
  return new Date(backups.next_backup).toLocaleString(undefined, {
    month: 'short',
    day: 'numeric',
    hour: 'numeric',
    minute: '2-digit',
  });
}

/** When a backup was last restored successfully, to check it. */
function checkOf(backups) {
  if (!backups?.count) return '–';
  const last = backups.checked_age_s == null ? null : `${age(backups.checked_age_s)} ago`;
  if (backups.check_problem) {
    return [
      stateMark({ word: 'failed', level: 'bad' }),
      h('small', null, last ? `last passed ${last}` : 'has never passed'),
    ];
  }
  return last ? stateMark({ word: last, level: 'done' }) : h('span', { class: 'soft' }, 'not yet');
}

/** {level, note} of what is wrong with a volume, or null. */
function troubleOf(volume) {
  const { backups = {}, move, where } = volume;
  const failures = [
    backups.problem && `The last backup failed: ${backups.problem}`,
    backups.restore_problem && `It could not be restored: ${backups.restore_problem}`,
  ];
  const note = [
    failures.filter(Boolean).join(' · '),
    backups.check_problem && `The weekly check failed: ${backups.check_problem}`,
    move?.problem && `It could not be moved: ${move.problem}`,
    backups.lacks?.length &&
    `The last backup lacks ${some(backups.lacks)}, which the image keeps in an anonymous volume.`,
    backups.is_unsaved && 'Redis has not saved before the last backup.',
    backups.is_empty && volume.services.length > 0 && 'The last backup is empty.',
    backups.cleanup_problem && `Old backups could not be deleted: ${backups.cleanup_problem}`,
    inUse(volume).length > 1 && `It has different data ${where}.`,
    ...poolCopies(volume).map(({ problem }) => problem && `A copy is behind: ${problem}`),
  ].find(Boolean);
  return note || backups.is_overdue || isAway(volume) ? { level: 'bad', note } : null;
}
