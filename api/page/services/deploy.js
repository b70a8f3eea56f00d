// The view that deploys a Compose file: while it is written, the server says what would happen; then the page shows it happen.

import { changing } from '../base/frame.js';
import { h } from '../base/draw.js';
import { wordOf } from '../problems/problems.js';
import { remedy } from '../problems/remedies.js';
import { domainLinks, portLinks, portText } from './specs.js';
import { stateMark } from './states.js';
import { missing, variablesForm } from './variables.js';
import { inWords } from './versions.js';
import { list, number, plural } from '../base/words.js';

const EXAMPLE = `services:
  web:
    image: nginx:1.27
    ports: ["8080:80"]
    deploy:
      replicas: 3
      update_config: {order: start-first}
`;

export function deployView(app) {
  const { deployment } = app, { name, text, plan, problem, began, isChange, variables, values } = deployment;
  const drop = (event) => {
    event.preventDefault();
    event.stopPropagation();
    deployment.open(event.dataTransfer.files[0]);
  };
  const submit = (event) => {
    event.preventDefault();
    if (plan && name && !began) deployment.submit(app);
  };
  const edited = (node) => {
    if (node.value !== deployment.text) showText(node, deployment.text);
  };
  return [
    h(
      'form',
      {
        key: 'editor',
        id: 'editor',
        class: 'editor',
        ondrop: drop,
        ondragover: (event) => event.preventDefault(),
        onsubmit: submit,
      },
      h(
        'div',
        { class: 'tools' },
        h('h2', null, isChange ? `Change stack ${name}` : 'Deploy a Compose file'),
        !isChange && h(
          'label',
          { key: 'name' },
          'Name ',
          h('input', {
            id: 'stack',
            placeholder: 'shop',
            autocomplete: 'off',
            required: true,
            'aria-label': 'name of the stack',
            ondraw: (node) => {
              if (node.value !== deployment.name) node.value = deployment.name;
            },
            oninput: (event) => deployment.write({ name: event.target.value.trim() }),
          }),
        ),
        h('span', { class: 'space' }),
        !text && !isChange &&
          h('button', {
            key: 'example',
            type: 'button',
            onclick: () => deployment.write({ text: EXAMPLE, name: name || 'shop' }),
          }, 'Use an example'),
        h(
          'label',
          { key: 'file', class: 'button' },
          'Open file…',
          h('input', {
            type: 'file',
            accept: '.yaml,.yml',
            class: 'hidden',
            onchange: (event) => deployment.open(event.target.files[0]),
          }),
        ),
      ),
      Boolean(deployment.outdated) &&
        h(
          'p',
          { key: 'outdated', class: 'limits' },
          'This is what runs now, which differs from your last file.',
          h('button', {
            type: 'button',
            class: 'link',
            onclick: () => deployment.write({ text: deployment.outdated, outdated: '' }),
          }, 'Open that file'),
        ),
      h('textarea', {
        id: 'compose',
        spellcheck: false,
        wrap: 'off',
        'aria-label': 'Compose file',
        'aria-invalid': problem && !missing(variables, values).length ? 'true' : null,
        placeholder: isChange ? 'Paste the changed file here, or drop it.' : 'Paste a Compose file here, or drop one.',
        onmake: (node) => node.focus(),
        ondraw: edited,
        oninput: (event) => deployment.write({ text: event.target.value }),
      }),
    ),
    h(
      'section',
      { key: 'plan', class: 'plan', 'aria-live': 'polite', 'aria-label': 'plan' },
      began ? progress(app) : [
        variablesForm(variables, values, (changed) => deployment.write({ values: changed })),
        deployment.isOvertaken && overtaken(deployment),
        planned(deployment, app),
        plan &&
        h(
          'div',
          { key: 'confirm', class: 'confirm' },
          h(
            'button',
            changing(app, {
              class: plan.dangers ? 'primary danger' : 'primary',
              form: 'editor',
              ...(!deployment.isPreviewed && { 'aria-disabled': 'true' }),
            }, name),
            name ? `Deploy ${name}${plan.dangers ? ' anyway' : ''}` : 'Enter a name to deploy',
          ),
        ),
      ],
    ),
  ];
}

/** Replaces only what differs, so that the caret stays where somebody is typing. */
function showText(node, text) {
  const before = node.value, after = text.replace(/\r\n?/g, '\n'), shorter = Math.min(before.length, after.length);
  let head = 0, tail = 0;
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  if (before === after) return;
  const isCaret = node.selectionStart === node.selectionEnd;
  node.setRangeText(after.slice(head, after.length - tail), head, before.length - tail);
  if (isCaret) node.selectionStart = node.selectionEnd; // The new text would be selected, and lost with the next key.
}

const overtaken = (deployment) =>
  h(
    'div',
    { key: 'overtaken', role: 'alert', class: 'dangers' },
    h(
      'p',
      null,
      'The stack has changed since you opened this file. Deploying the file may undo that, so check this new plan.',
      h('button', { type: 'button', class: 'link', onclick: () => deployment.reload() }, 'Open the current file'),
    ),
  );

function planned(deployment, { hosts, now }) {
  const { plan, problem, text, own } = deployment, stopped = deployment.stoppedIn(now);
  if (problem) return [h('h2', null, 'This cannot be deployed yet'), h('p', { class: 'problem' }, problem)];
  if (!text.trim()) {
    return [
      h('h2', null, 'Nothing changes until you press Deploy'),
      h('p', { class: 'empty' }, 'What would start, stop and be replaced appears here while you write.'),
    ];
  }
  if (!plan) return [h('h2', null, 'Making a plan…')];
  const others = plan.services.filter((service) => !own.includes(service) && (service.stops || service.moves));
  const images = (change, label) => {
    const names = own.filter(({ image }) => image === change).map(({ name }) => name);
    return names.length > 0 && h('p', { key: change, class: 'soft' }, `${label}: ${names.join(', ')}`);
  };
  return [
    h('h2', null, inTotal(own, plan.steps ?? [], stopped)),
    plan.dangers &&
    h(
      'div',
      { key: 'dangers', role: 'alert', class: 'dangers' },
      plan.dangers.map(({ sentence }) => h('p', null, hosts.inText(sentence))),
    ),
    h(
      'ul',
      null,
      [...own, ...others].map((service) =>
        h(
          'li',
          { key: service.name, class: kindOf(service) },
          h('b', null, service.name),
          h('span', null, effect(service, stopped)),
          kindOf(service) === 'changed' && h(
            'ul',
            null,
            service.changes.map(({ field, before, after }) =>
              h('li', null, `${field.replace(/^env\./, '')}: ${inWords(before)} → ${inWords(after)}`)
            ),
          ),
          service.departure && h('p', { class: 'soft' }, `It ${service.departure}.`),
          plan.published_ports?.[service.name] &&
            h('p', { class: 'soft' }, plan.published_ports[service.name].map((port) => portText(port)).join(', ')),
          risks(service).map((sentence) => h('p', { class: 'soft' }, sentence)),
          service.waits > 0 &&
            h(
              'p',
              { class: 'problem' },
              `${plural(service.waits, 'replica')} would wait: ${hosts.inText(service.reason ?? '')}`,
            ),
        )
      ),
    ),
    images('changes', 'Gets another image'),
    images('may-change', 'Keeps its image, unless a newer one is pulled, built, loaded or tagged'),
    (plan.warnings ?? []).map(({ path, message }) => h('p', { class: 'soft' }, `${path}: ${message}`)),
  ];
}

/** What the server says against the update of a service. */
function risks({ replaces, interruption, replacement }) {
  const whyNot = replaces > 0 && replacement?.why_not_rolled_back;
  return [
    interruption && `It will be interrupted, because ${interruption}.`,
    whyNot && `A failed update is not rolled back, because ${whyNot}.`,
  ].filter(Boolean);
}

/** The title of a plan. It also says what will not run afterwards. */
function inTotal(own, steps, { started, kept }) {
  const waits = own.reduce((sum, service) => sum + service.waits, 0);
  const others = [
    waits > 0 && `${plural(waits, 'replica')} cannot be placed.`,
    started.length > 0 && `${list(started)} will start again.`,
    kept.length > 0 && `${list(kept)} ${kept.length > 1 ? 'stay' : 'stays'} stopped.`,
  ].filter(Boolean);
  const hasChanges = own.some(({ changes, is_new: isNew, is_removed: isRemoved }) =>
    changes.length || isNew || isRemoved
  );
  const nothing = hasChanges ? !others.length && 'No replica will be replaced.' : 'Nothing will change.';
  return [replicasInTotal(own, steps) || nothing, ...others].filter(Boolean).join(' ');
}

/** `3 replicas will start, 2 will be replaced, which takes about 20 s.` */
function replicasInTotal(own, steps) {
  const total = (what) => own.reduce((sum, service) => sum + service[what], 0), names = own.map(({ name }) => name);
  const parts = [[total('starts'), 'start'], [total('replaces'), 'be replaced'], [total('stops'), 'stop']].filter((
    [count],
  ) => count)
    .map(([count, what], i) => `${i ? number(count) : plural(count, 'replica')} will ${what}`);
  if (!parts.length) return '';
  const seconds = Math.max(
    0,
    ...steps.filter(({ services }) => services.some((name) => names.includes(name))).map((step) => step.at_s),
  );
  return `${parts.join(', ')}${seconds >= 1 ? `, which takes about ${Math.round(seconds)} s` : ''}.`;
}

const kindOf = (
  { is_new: isNew, is_removed: isRemoved, changes },
) => (isNew ? 'new' : isRemoved ? 'gone' : changes.length ? 'changed' : 'same');

function effect({ name, is_new: isNew, is_removed: isRemoved, replicas, starts, replaces, stops, changes }, stopped) {
  if (stopped.started.includes(name)) return 'changed, and started again';
  if (stopped.kept.includes(name)) return 'unchanged, and stays stopped';
  if (isRemoved) return `will be removed with ${plural(replicas.before, 'replica')}`;
  if (isNew) return `new, ${plural(replicas.after, 'replica')}`;
  const parts = [
    replaces && `${plural(replaces, 'replica')} replaced`,
    starts && plural(starts, 'more replica'),
    stops && `${number(stops)} fewer`,
  ];
  return parts.filter(Boolean).join(', ') || (changes.length ? 'changed without a restart' : 'unchanged');
}

const MARKS = { 'in-progress': { word: 'deploying', level: 'wait' }, succeeded: { word: 'done', level: 'well' } };

/** The server's verdict on the deployment, and on each of its services. */
function progress(app) {
  const { cluster, deployment: { name: stack, rollout }, hosts, isSimulated, specs } = app;
  const stopped = rollout.services.map(({ name }) => name).filter((name) => app.now.services.get(name)?.isStopped);
  const titles = {
    'in-progress': `Deploying ${stack}…`,
    succeeded: stopped.length ? `${stack} was deployed. Still stopped: ${list(stopped)}.` : `${stack} is running.`,
    failed: `The deployment of ${stack} failed.`,
  };
  return [
    h('h2', null, titles[rollout.state] ?? `The result of the deployment is unknown: ${rollout.message}`),
    h(
      'ul',
      null,
      rollout.services.map(
        ({ name, state, cause, progress: note, problem = rollout.problems.find((one) => one.service === name) }) => {
          const mark = MARKS[state] ?? { word: wordOf({ kind: cause }), level: 'bad' };
          return h(
            'li',
            { key: name },
            h('a', { href: `#${cluster}/services/${encodeURIComponent(name)}` }, name),
            stateMark(mark),
            h('span', { class: 'soft' }, problem ? `${problem.sentence} ${hosts.inText(problem.reason)}` : note),
            h(
              'span',
              { key: 'ports', class: 'addresses' },
              domainLinks(specs.domainsOf(name), !isSimulated && !problem),
              portLinks(specs.portsOf(name), !isSimulated && !problem),
            ),
            problem && remedy(app, problem),
          );
        },
      ),
    ),
    Object.entries(rollout.leaving ?? {}).map(([name, state]) =>
      h('p', { key: name, class: 'soft' }, `${name} ${state}.`)
    ),
    h('div', { class: 'confirm' }, h('a', { class: 'button', href: `#${cluster}/services` }, 'All services')),
  ];
}
