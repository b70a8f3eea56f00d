// The questions before a rollback. The server chooses where it goes, and says what that changes and endangers.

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

function changesOf(plan, stack) {
  if (plan.continues) return ['This continues the rollback that has not succeeded yet.'];
  const named = (names = [], what) => Object.fromEntries(names.map((name) => [name, what]));
  const changes = {
    ...named(plan.changed, 'changed back'),
    ...plan.changes,
    ...named(plan.restored, 'brought back'),
    ...named(plan.removed, 'removed'),
  };
  return groupChanges(changes, stack);
}

/** The sentences of a plan's dangers are also among its risks, if they need a confirmation. */
function warningsOf({ risks = [], dangers = [] }) {
  const sentences = dangers.map(({ sentence }) => sentence);
  return [...new Set([...risks, ...sentences])];
}

/** A warning if the target of a rollback did not work. */
function warnOfOutcome(target, outcome) {
  const { level, word } = outcomeOf(outcome);
  return level === 'bad' ? [`${target} ${word} when it was deployed. That may happen again.`] : [];
}

/** Without a `release`, the stack returns to the newest one that worked. */
export async function stackRollback({ actions, cluster }, stack, release) {
  const query = release ? `?to_release=${release}` : '';
  const path = `/clusters/${cluster}/stacks/${encodeURIComponent(stack)}`;
  const [plan, { results: releases }] = await Promise.all([ask(`${path}/rollback${query}`), ask(`${path}/releases`)]);
  const { remarks = [], kept = [], expired = [] } = plan;
  const changes = changesOf(plan, stack);
  const target = plan.release ? `release ${plan.release}` : 'its previous deployment';
  if (!changes.length) throw new Error([`Stack ${stack} already runs ${target}.`, ...remarks].join(' '));
  const { outcome } = releases.find(({ number }) => number === plan.release) ?? {};
  const warnings = [...warnOfOutcome(`Release ${plan.release}`, outcome), ...warningsOf(plan)];
  return {
    title: `Roll stack ${stack} back to ${target}?`,
    warnings,
    lines: [
      ...changes,
      ...remarks,
      ...kept.map((name) => `${name} stays as it is, because no earlier version of it has worked.`),
      ...expired.map((name) => `${name} cannot return, because it was removed more than seven days ago.`),
      'The data in volumes is not rolled back. Domains keep their passwords and address lists.',
      ...restoreAdvice(plan),
    ],
    confirm: warnings.length ? `Roll back ${stack} anyway` : `Roll back ${stack}`,
    requests: [actions.rollBackStack(stack, plan.version, bodyFor(plan, release))],
  };
}

function labelOf(service, { version, release, since, outcome }) {
  const parts = [
    service.stack && release ? `release ${release}` : `v${version}`,
    since != null && `deployed ${age(since)} ago`,
    outcome && outcomeOf(outcome).word,
  ];
  return parts.filter(Boolean).join(', ');
}

/** Proposes the server's choice, and offers the other versions with their outcomes. */
export async function serviceRollback({ actions, cluster }, name) {
  const path = `/clusters/${cluster}/services/${encodeURIComponent(name)}`;
  const service = await ask(path);
  const askPlan = (query) => ask(`${path}/rollback${query}`);
  const plan = await askPlan('');
  const versions = versionsOf(service).slice(1);
  const chosen = versions.find(({ version }) => version === plan.returns_to?.[name]?.version);
  const others = versions.filter((other) => other !== chosen && other.isOwn && other.release !== service.release);

  const choices = new Map([[CHOSEN, { version: chosen, plan, body: bodyFor(plan) }]]);
  // If a version cannot return, its rollback says why.
  const askOtherPlan = ({ version }) => askPlan(`?to_version=${version}`).catch(() => ({}));
  const otherPlans = await Promise.all(others.map(askOtherPlan));
  others.forEach((other, index) => {
    const body = { to_version: other.version, ...(otherPlans[index].risks && { confirm: true }) };
    choices.set(String(other.version), { version: other, plan: otherPlans[index], body });
  });
  const options = [...choices].map(([value, { version }]) => {
    return [value, version ? labelOf(service, version) : 'the last one that worked'];
  });
  const linesFor = (value) => {
    const { version, plan } = choices.get(value);
    const changes = version
      ? [imageChange(service, version), ...difference(service.spec, version.spec, ['replicas', 'force_update'])]
      : changesOf(plan, service.stack);
    return [...changes, ...plan.remarks ?? [], ...restoreAdvice(plan)];
  };
  return {
    title: `Roll ${name} back?`,
    fields: [{ label: service.stack ? 'Release' : 'Version', options, value: CHOSEN }],
    isCode: true,
    confirm: `Roll back ${name}`,
    linesFor,
    warningsFor: (value) => {
      const { version, plan } = choices.get(value);
      return [...warnOfOutcome('This version', version?.outcome), ...warningsOf(plan)];
    },
    requestsFor: (value) => [actions.rollBack(name, service.version, choices.get(value).body)],
  };
}
