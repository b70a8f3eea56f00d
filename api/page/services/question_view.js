// Draws the question that is open, and sends its requests.

import { basedOn, curl } from '../base/actions.js';
import { h } from '../base/draw.js';
import { explainFailure } from '../base/runner.js';

/** A field of a question. An option is a value, or [value, text]. */
function fieldView({ label, value, options }, onChange) {
  const optionView = (option) => {
    const [optionValue, text = optionValue] = [option].flat();
    return h('option', { value: optionValue, selected: optionValue === value }, text);
  };
  const typing = { value, autocomplete: 'off', spellcheck: false, required: true, oninput: onChange };
  const control = options
    ? h('select', { 'aria-label': label, onchange: onChange }, options.map(optionView))
    : h('input', { 'aria-label': label, ...typing });
  return h('label', null, label, control);
}

/**
 * The question that is open, as a dialog. `linesFor`, `warningsFor` and `requestsFor` get the values of its fields.
 * So does `followUp`, which may return a second question that has to be answered first.
 */
export function questionView(app) {
  const { set, ui: { question }, hosts, whyNot } = app;
  if (!question) return null;
  const { title, fields = [], confirm, isCode, isPending, failure } = question;
  const values = valuesOf(question);
  const lines = question.linesFor?.(...values) ?? question.lines ?? [];
  const warnings = question.warningsFor?.(...values) ?? question.warnings ?? [];
  const requests = requestsOf(question);
  const isDanger = question.isDanger || warnings.length > 0;
  const refusal = requests.map(whyNot).find(Boolean);

  const changeField = (index) => (event) => {
    const changed = { ...fields[index], value: event.target.value };
    set({ question: { ...question, fields: fields.with(index, changed) } });
  };
  const cancel = (event) => {
    event.preventDefault();
    close(app);
  };
  const submit = (event) => {
    event.preventDefault();
    if (!isPending) answer(app, question);
  };

  const paragraphs = warnings.map((sentence) => h('p', null, hosts.inText(sentence)));
  const items = lines.filter(Boolean).map((line) => h('li', null, line));
  const command = h('code', null, requests.map(curl).join('\n'));
  const buttons = [
    h('button', { type: 'button', onclick: cancel, autofocus: true }, isPending ? 'Close' : 'Cancel'),
    h('button', {
      class: isDanger ? 'primary danger' : 'primary',
      disabled: Boolean(refusal),
      'aria-disabled': isPending ? 'true' : null,
    }, confirm),
  ];
  const form = h(
    'form',
    { onsubmit: submit },
    h('h2', { id: 'question' }, title),
    fields.map((field, index) => fieldView(field, changeField(index))),
    paragraphs.length > 0 && h('div', { key: 'dangers', role: 'alert', class: 'dangers' }, paragraphs),
    items.length > 0 && h('ul', { key: 'lines', class: isCode ? 'changes' : '' }, items),
    refusal && h('p', { key: 'refusal', class: 'soft' }, `Not allowed here: ${refusal}.`),
    h('details', { key: 'command', open: Boolean(refusal) }, h('summary', null, 'As a command'), command),
    h('div', { key: 'buttons', class: 'confirm' }, buttons),
    failure && h('p', { key: 'failure', role: 'alert', class: 'problem' }, failure),
  );
  // One question can lead to another, whose dialog has to open anew.
  const attributes = { key: `question ${title}`, id: 'ask', class: 'ask', 'aria-labelledby': 'question' };
  return h('dialog', { ...attributes, onmake: (node) => node.showModal(), oncancel: cancel }, form);
}

const valuesOf = ({ fields = [] }) => fields.map(({ value }) => value);

function requestsOf(question) {
  const requests = question.requestsFor?.(...valuesOf(question)) ?? question.requests;
  return requests.map((request) => basedOn(question.model, request)).slice(question.done ?? 0);
}

function close({ set }) {
  document.getElementById('ask').close(); // This gives the focus back.
  set({ question: null });
}

/** Sends the requests of a question. It stays open until they have succeeded. */
async function answer(app, question) {
  const { cluster, run, set, ui } = app, pending = { ...question, isPending: true, failure: '' };
  set({ question: pending });
  let next = null, done = question.done ?? 0;
  try {
    next = await question.followUp?.(...valuesOf(question));
    next &&= { ...next, model: question.model, again: question.again };
    for (const request of next ? [] : requestsOf(question)) {
      await new Promise((resolve, reject) => run(request, { onFailure: reject }).then(resolve));
      done++;
    }
  } catch (error) {
    const current = error.isStale && await question.again().catch(() => null);
    next = { ...(current ? withEntries(current, question) : { ...question, done }), failure: explainFailure(error) };
  }
  if (!ui.question?.isPending) return; // It was closed meanwhile.
  if (next) return set({ question: next });
  close(app);
  if (question.leads && ui.service && ui.view === question.leads) location.hash = `${cluster}/${question.leads}`;
}

/** A new question, with the texts that were typed into an earlier one. */
function withEntries(question, earlier) {
  const typed = (field, index) => (field.options ? field : earlier.fields?.[index] ?? field);
  return { ...question, fields: question.fields?.map(typed) };
}
