// A Compose file that is being written: its plan, its deployment, and the verdict on that.

import { ask, explain } from '../base/rest.js';
import { likeComposeEdit, statesLikeCompose } from './like_compose.js';
import { missing, variablesOf } from './variables.js';

const PAUSE = 400; // ms without a key until the server is asked for a plan
const NO_VERDICT = { state: 'in-progress', services: [] };

/** A file that is being written, and what came of it. */
export class Deployment {
  text = '';
  values = {}; // of its variables, also of those that a change of the text has removed for a moment
  outdated = ''; // the file that was last deployed, if the services have changed since
  plan = null;
  problem = '';
  began = null; // once deployed: the response
  rollout = NO_VERDICT; // the server's verdict on it
  isDraft = false; // whether somebody has written something
  isPreviewed = false; // whether the plan belongs to the current text
  #firstVersion = null; // of the stack, when the user began to change it
  #added = ''; // what the page has inserted for a new stack
  #timer = 0;
  #turn = 0; // answers to earlier texts do not count

  constructor(cluster, name, changed) {
    Object.assign(this, { cluster, name, changed, isChange: Boolean(name) });
    if (name) this.#load();
  }

  /** The file as it was deployed, or one that the server writes, to be changed. */
  async #load() {
    const read = (part) =>
      ask(`/clusters/${this.cluster}/stacks/${encodeURIComponent(this.name)}${part}`).catch(() => ({}));
    this.#firstVersion = (await read('')).version;
    const [{ document, variables }, sent] = await Promise.all([read('/document'), read('/document?as_sent=true')]);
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
    Object.assign(this, part, { began: null, rollout: NO_VERDICT, isDraft });
    this.isPreviewed = false;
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
        problem = explain(error);
      }
    }
    if (turn !== this.#turn) return;
    if (plan && this.#adaptToStack(!plan.version)) return this.#preview();
    Object.assign(this, { plan, problem });
    this.isPreviewed = true;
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

  /** Makes a new plan at once, because the stack may have changed. */
  planAgain() {
    this.isPreviewed = false;
    clearTimeout(this.#timer);
    this.changed();
    return this.#preview();
  }

  /** Whether the stack has been changed elsewhere since the user began. */
  get isOvertaken() {
    return this.#firstVersion != null && Boolean(this.plan) && (this.plan.version ?? 0) !== this.#firstVersion;
  }

  /** Replaces the text with the file that is deployed now. */
  reload() {
    this.write({ text: '', plan: null }, false);
    this.#load();
  }

  /** The stopped services of the stack: those that the file changes are `started`, and the others are `kept`. */
  stoppedIn({ services }) {
    const stopped = this.own.filter(({ name, is_removed: isRemoved }) => !isRemoved && services.get(name)?.isStopped);
    const { started = [], kept = [] } = Object.groupBy(stopped, ({ changes }) => (changes.length ? 'started' : 'kept'));
    return { started: started.map(({ name }) => name), kept: kept.map(({ name }) => name) };
  }

  /** Deploys the plan that is shown. Without one, or if the stack has changed, it shows a new plan instead. */
  async submit({ actions, now, run }) {
    if (!this.isPreviewed) return this.planAgain();
    const { started } = this.stoppedIn(now);
    const deploy = actions.deployStack(this.name, this.#sent, this.plan.version ?? 0);
    const began = await run({ ...deploy, followUps: started.map(actions.start) }, {
      onFailure: ({ isStale }) => isStale && this.planAgain(),
      onVerdict: (rollout) => {
        this.rollout = rollout;
        this.changed();
      },
    });
    if (!began) return;
    this.#added = ''; // It belongs to the stack now.
    this.began = began;
    this.changed();
  }
}
