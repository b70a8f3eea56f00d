// The view that deploys a Compose file: while it is written, the server says what would happen; then the page shows it happen.

import { changing } from '../base/frame.js';
import { h } from '../base/draw.js';
import { wordOf } from '../problems/problems.js';
import { remedy } from '../problems/remedies.js';
import { ask } from '../base/rest.js';
import { likeComposeEdit, statesLikeCompose } from './like_compose.js';
import { followRollout } from './rollouts.js';
import { domainLinks, portLinks, portText } from './specs.js';
import { stateMark } from './states.js';
import { missing, variablesForm, variablesOf } from './variables.js';
import { inWords } from './versions.js';
import { number, plural } from '../base/words.js';

const PAUSE = 400; // ms without a key until the server is asked for a plan
const EXAMPLE = `services:
  web:
    image: nginx:1.27
    ports: ["8080:80"]
    deploy:
      replicas: 3
      update_config: {order: start-first}
`;

/** A file that is being written, and what came of it. */
export class Deployment {
  text = '';
  values = {}; // of its variables, also of those that a change of the text has removed for a moment
  outdated = ''; // the file that was last deployed, if the services have changed since
  plan = null;
  problem = '';
  began = null; // once deployed: the response
  rollout = null; // the server's verdict on it
  isDraft = false; // whether somebody has written something
  #isPreviewed = false; // whether the plan belongs to the current text
  #added = ''; // what the page has inserted for a new stack
  #timer = 0;
  #turn = 0; // answers to earlier texts do not count

  constructor(cluster, name, changed) {
    Object.assign(this, { cluster, name, changed, isChange: Boolean(name) });
    if (name) this.#load();
  }

  /** The file as it was deployed, or one that the server writes, to be changed. */
  async #load() {
    const read = (query) =>
      ask(`/clusters/${this.cluster}/stacks/${encodeURIComponent(this.name)}/document${query}`).catch(() => ({}));
    const [{ document, variables }, sent] = await Promise.all([read(''), read('?as_sent=true')]);
    if (document && !this.text) {
      this.write(
        { text: document, values: variables, outdated: sent.document === document ? '' : sent.document },
        false,
      );
    }
  }

  get variables() {
    return variablesOf(this.text);
  }

  /** What is sent: the text, and the values of its variables. */
  get #sent() {
    const given = this.variables.map(({ name }) => [name, this.values[name]]).filter(([, value]) => value);
    return { document: this.text, variables: Object.fromEntries(given) };
  }

  write(part, isDraft = true) {
    Object.assign(this, part, { began: null, isDraft });
    this.#isPreviewed = false;
    this.#turn++;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#preview(), PAUSE);
    this.changed();
  }

  async open(file) {
    if (!file) return;
    const name = /^(docker-)?compose\.ya?ml$/.test(file.name)
      ? ''
      : file.name.replace(/\.ya?ml$/, '').replace(/[^\w-]/g, '-');
    this.write({ text: await file.text(), name: this.name || name });
  }

  /** A plan also has replicas of other services, which are about to start anyway. */
  get own() {
    return (this.plan?.services ?? []).filter(({ name }) => name.startsWith(`${this.name || 'stack'}_`));
  }

  async #preview() {
    const turn = ++this.#turn, { cluster, name, text } = this;
    let [plan, problem] = [null, ''];
    const lacking = missing(this.variables, this.values);
    if (lacking.length) {
      problem = lacking.map((one) => `${one.name} needs a value${one.message && `: ${one.message}`}`).join('\n');
    } else if (text.trim()) {
      try {
        plan = await ask(`/clusters/${cluster}/plan`, {
          method: 'POST',
          body: { stack: { name: name || 'stack', keep_stopped: true, ...this.#sent } },
        });
      } catch (error) {
        problem = [error.message, error.hint].filter(Boolean).join('; ');
      }
    }
    if (turn !== this.#turn) return;
    if (plan && this.#adaptToStack(!plan.version)) return this.#preview();
    Object.assign(this, { plan, problem });
    this.#isPreviewed = true;
    this.changed();
  }

  /** A new stack gets the line that deploys it as `up` does, and an existing one keeps what it has. Says whether the text has changed. */
  #adaptToStack(isNew) {
    const before = this.text, edit = isNew && !statesLikeCompose(before) && likeComposeEdit(before);
    if (edit) {
      this.text = before.slice(0, edit.at) + edit.added + before.slice(edit.at);
      this.#added = edit.added;
    } else if (!isNew && this.#added) {
      this.text = before.replace(this.#added, ''); // The name of the stack was entered after its file.
      this.#added = '';
    }
    return this.text !== before;
  }

  /** Deploys the file, unless its last edit has dangers that were not shown yet. */
  async submit(app) {
    if (!this.#isPreviewed) {
      clearTimeout(this.#timer);
      await this.#preview();
      if (!this.#isPreviewed || !this.plan || this.plan.dangers) return;
    }
    await this.#send(app);
  }

  /** What was previewed is what is deployed: the server refuses it if the stack has changed meanwhile. */
  async #send({ actions, run, set }) {
    const began = await run(actions.deployStack(this.name, this.#sent, this.plan.version ?? 0));
    if (began) this.#added = ''; // It belongs to the stack now.
    Object.assign(this, { began, rollout: { state: 'in-progress', services: [] } });
    const show = (rollout) => {
      if (rollout.state === 'failed' && this.rollout.state !== 'failed') set({ isBad: true, said: rollout.message });
      this.rollout = rollout;
      this.changed();
    };
    if (began) followRollout(this.cluster, began, () => this.began === began, show);
    this.changed();
  }
}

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
        planned(deployment, app.hosts),
        plan &&
        h(
          'div',
          { class: 'confirm' },
          h(
            'button',
            changing(app, { class: plan.dangers ? 'primary danger' : 'primary', form: 'editor' }, name),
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

function planned({ plan, problem, text, own }, hosts) {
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
    h('h2', null, inTotal(own, plan.steps ?? [])),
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
          h('span', null, effect(service)),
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

/** `3 replicas will start, 2 will be replaced, which takes about 20 s.` */
function inTotal(own, steps) {
  const total = (what) => own.reduce((sum, service) => sum + service[what], 0), names = own.map(({ name }) => name);
  const parts = [[total('starts'), 'start'], [total('replaces'), 'be replaced'], [total('stops'), 'stop']].filter((
    [count],
  ) => count)
    .map(([count, what], i) => `${i ? number(count) : plural(count, 'replica')} will ${what}`);
  if (!parts.length) {
    return own.some(({ changes }) => changes.length) ? 'No replica will be replaced.' : 'Nothing will change.';
  }
  const seconds = Math.max(
    0,
    ...steps.filter(({ services }) => services.some((name) => names.includes(name))).map((step) => step.at_s),
  );
  return `${parts.join(', ')}${seconds >= 1 ? `, which takes about ${Math.round(seconds)} s` : ''}.`;
}

const kindOf = (
  { is_new: isNew, is_removed: isRemoved, changes },
) => (isNew ? 'new' : isRemoved ? 'gone' : changes.length ? 'changed' : 'same');

function effect({ is_new: isNew, is_removed: isRemoved, replicas, starts, replaces, stops, changes }) {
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
  const titles = {
    'in-progress': `Deploying ${stack}…`,
    succeeded: `${stack} is running.`,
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
              { key: 'ports' },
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
