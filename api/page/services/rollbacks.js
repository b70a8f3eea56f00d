// The questions before a rollback. The server chooses where it goes, and says what that changes.

import { groupChanges, outcomeOf, restoreAdvice } from '../base/release_words.js';
import { ask } from '../base/rest.js';
import { difference, imageChange, versionsOf } from './versions.js';
import { age } from '../base/words.js';

const CHOSEN = 'chosen';

/** A rollback that is still under way could succeed while the question is open, and the next one would undo it. */
function bodyFor(plan, release = plan.continues ? plan.release : 0) {
  if (release) return { to_release: release, confirm: true };
  return plan.risks ? { confirm: true } : undefined;
}

function linesOf(plan, stack) {
  const named = (names = [], what) => Object.fromEntries(names.map((name) => [name, what]));
  const changes = {
    ...named(plan.changed, 'changed back'),
    ...plan.changes,
    ...named(plan.restored, 'brought back'),
    ...named(plan.removed, 'removed'),
  };
  return plan.continues ? ['This continues the rollback that has not succeeded yet.'] : groupChanges(changes, stack);
}

/** Without a `release`, the stack returns to the newest one that worked. */
export async function stackRollback({ actions, cluster }, stack, release) {
  const plan = await ask(
    `/clusters/${cluster}/stacks/${encodeURIComponent(stack)}/rollback${release ? `?to_release=${release}` : ''}`,
  );
  const { risks = [], dangers = [], kept = [], expired = [] } = plan,
    lines = linesOf(plan, stack),
    target = plan.release ? `release ${plan.release}` : 'its previous deployment';
  if (!lines.length) throw new Error([`Stack ${stack} already runs ${target}.`, ...plan.remarks ?? []].join(' '));
  return {
    title: `Roll stack ${stack} back to ${target}?`,
    lines: [
      ...lines,
      ...plan.remarks ?? [],
      ...risks,
      ...dangers.map(({ sentence }) => sentence),
      ...kept.map((name) => `${name} stays as it is, because no earlier version of it has worked.`),
      ...expired.map((name) => `${name} cannot return, because it was removed more than seven days ago.`),
      'The data in volumes is not rolled back. Domains keep their passwords and address lists.',
      ...restoreAdvice(plan),
    ],
    confirm: `Roll back ${stack}${risks.length ? ' anyway' : ''}`,
    isDanger: risks.length > 0,
    requests: [actions.rollBackStack(stack, plan.version, bodyFor(plan, release))],
  };
}

/** Proposes the server's choice, and offers the other versions with their outcomes. */
export async function serviceRollback({ actions, cluster }, name) {
  const path = `/clusters/${cluster}/services/${encodeURIComponent(name)}`, service = await ask(path);
  // While a host has an older version of Raftyard, the server knows no outcomes, and cannot say what it will choose.
  const plan = service.outcome ? await ask(`${path}/rollback`) : { changed: [name] };
  const versions = versionsOf(service).slice(1),
    chosen = versions.find(({ version }) => version === plan.returns_to?.[name]?.version);
  const others = versions.filter((version) =>
    version !== chosen && version.isOwn && version.release !== service.release
  );
  const label = ({ version, release, since, outcome }) =>
    [
      service.stack && release ? `release ${release}` : `v${version}`,
      since != null && `deployed ${age(since)} ago`,
      outcome && outcomeOf(outcome).word,
    ].filter(Boolean).join(', ');
  const options = [
    [CHOSEN, chosen ? label(chosen) : 'the last one that worked'],
    ...others.map((other) => [String(other.version), label(other)]),
  ];
  const linesFor = (value) => {
    const version = value === CHOSEN ? chosen : others.find((other) => other.version === Number(value));
    const lines = version
      ? difference(service.spec, version.spec, ['replicas', 'force_update'])
      : linesOf(plan, service.stack);
    return [
      version && imageChange(service, version),
      ...lines,
      ...(value === CHOSEN ? [...plan.remarks ?? [], ...plan.risks ?? [], ...restoreAdvice(plan)] : []),
    ];
  };
  return {
    title: `Roll ${name} back?`,
    fields: [{ label: service.stack ? 'Release' : 'Version', options, value: CHOSEN }],
    isCode: true,
    confirm: `Roll back ${name}`,
    linesFor,
    requestsFor: (value) => [
      actions.rollBack(name, service.version, value === CHOSEN ? bodyFor(plan) : { to_version: Number(value) }),
    ],
  };
}
