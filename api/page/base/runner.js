// Carries out actions. Every change that the page makes goes through `Runner.run`.

import { basedOn, isFault, send } from './actions.js';
import { explain, server } from './rest.js';
import { followRollout } from '../services/rollouts.js';

const STALE = 'Somebody else has made a change meanwhile, so nothing was done. Check it, and try again.';

export class Runner {
  #app;
  #pending = new Set(); // the requests without an answer
  #last = null; // the action whose result is shown

  constructor(app) {
    this.#app = app;
  }

  /**
   * Sends the request of an action, and shows it as a command, and then its result. Returns the answer, or false if it
   * has failed. `onFailure` gets the error, and `onVerdict` each verdict on an action that replaces replicas.
   * The action's `followUps` are sent before the first verdict is asked for.
   */
  run = async (given, { onFailure = () => {}, onVerdict } = {}) => {
    const { now, recorded, set, ui } = this.#app;
    const request = JSON.stringify([given.method, given.path, given.body]);
    if (recorded || (ui.at != null && !given.isOfTime) || this.#pending.has(request)) return false;
    const action = this.#last = basedOn(now, given);
    set({ action, isBad: false, said: '' });
    this.#pending.add(request);
    try {
      this.#check(action);
      const answer = await this.#send(action);
      for (const followUp of action.followUps ?? []) await this.#send(followUp);
      this.#showAnswer(action, answer, onVerdict);
      return answer ?? true;
    } catch (error) {
      set({ action, isBad: true, said: explainFailure(error) });
      onFailure(error);
      return false;
    } finally {
      this.#pending.delete(request);
    }
  };

  /** Shows the command of an action that the user may be about to take, unless that would hide an error. */
  hint = (action) => {
    const { now, set, ui } = this.#app;
    if (!(ui.isBad && ui.said)) set({ action: basedOn(now, action), said: '' });
  };

  #send(action) {
    return action.isOfTime ? send(action) : this.#app.session.record(action, send, this.#app);
  }

  /** Throws if the request must not be sent. */
  #check(action) {
    const { isSimulated, ui, whyNot } = this.#app;
    if (ui.silent) throw refusal(`Nothing was changed: ${server} does not respond.`);
    if (action.refusal) throw refusal(action.refusal);
    if (isSimulated === false && isFault(action) && !ui.allowsFaults) {
      throw refusal('This would stop real replicas. Select "Allow faults" first.');
    }
    if (whyNot(action)) throw refusal(`Nothing was changed: ${whyNot(action)}.`);
  }

  #showAnswer(action, answer, onVerdict) {
    const { cluster, details, history, inventory, set, ui } = this.#app, notes = answer?.notes ?? [];
    const show = (sentence, hasFailed) =>
      set({
        action,
        said: [sentence, ...notes.map((note) => note.sentence)].map((one) => one.replace(/\.$/, '')).join('. '),
        isBad: hasFailed || notes.some((note) => note.severity === 'error'),
      });
    // The next action may come before the event of this one.
    const { name, spec, version } = answer ?? {};
    if (spec) history.add({ kind: 'answered', t_ns: history.now.t, data: { name, version } });
    show(action.says, false);
    if (action.method !== 'DELETE') details?.refresh();
    inventory?.outdate();
    inventory?.refresh();
    if (!action.succeeded) return;
    const isShown = () => this.#last === action && cluster === this.#app.cluster && ui.at == null;
    let shownState = 'in-progress';
    followRollout(cluster, answer, () => Boolean(onVerdict) || isShown(), (verdict) => {
      const { state, message } = verdict;
      if (state !== shownState && isShown()) show(message || action.succeeded, state !== 'succeeded');
      shownState = state;
      onVerdict?.(verdict);
    });
  }
}

const refusal = (message) => Object.assign(new Error(message), { status: 400 });

export function explainFailure(error) {
  if (error.isStale) return STALE;
  return error.status ? explain(error) : `${error.message}, so it is unknown whether this was done.`;
}

/**
 * The second click of a double click would land on whatever the first one has put there, such as the next step of the
 * hint. So it is ignored, as is a key that is held down, except on buttons that are meant to be repeated.
 */
export function ignoreRepeatedPresses() {
  const ignore = (event) => {
    if (!event.target.closest('a, button, [role=button]') || event.target.closest('[data-repeats]')) return;
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  addEventListener('click', (event) => event.detail > 1 && ignore(event), true);
  addEventListener('keydown', (event) => event.repeat && event.key === 'Enter' && ignore(event), true);
}
