// The variables of a Compose file, such as ${TAG:-1.27}: which there are, and a field for the value of each.

import { h } from '../base/draw.js';

const VARIABLE = /\$(?:\$|([a-z_]\w*)|\{([a-z_]\w*)(?::?([-?+])([^{}]*))?)/gi; // $$ is a dollar sign
const QUOTED_OR_COMMENT = /(?<=^|[\s:,[{])(?:("(?:\\.|[^"\\\n])*"|'[^'\n]*')|(?<!\S)#.*)/g;

/** A YAML text with spaces in place of its comments. */
export const withoutComments = (text) =>
  text.replace(QUOTED_OR_COMMENT, (found, quoted) => quoted ?? ' '.repeat(found.length));

/** Each variable of the text once, with its default value, or the message for whoever omits it. */
export function variablesOf(text) {
  const found = new Map();
  for (const [, plain, name = plain, how, word = ''] of withoutComments(text).matchAll(VARIABLE)) {
    if (!name) continue;
    const known = found.get(name) ?? { name, standard: '', message: '', isNeeded: false };
    found.set(name, {
      name,
      standard: known.standard || (how === '-' ? word : ''),
      message: known.message || (how === '?' ? word : ''),
      isNeeded: known.isNeeded || !how || how === '?',
    });
  }
  return [...found.values()];
}

/** Those that have neither a value nor a default one. */
export const missing = (variables, values) => variables.filter(({ name, isNeeded }) => isNeeded && !values[name]);

export function variablesForm(variables, values, write) {
  if (!variables.length) return null;
  const lacking = missing(variables, values);
  return h(
    'fieldset',
    { key: 'variables', class: 'variables' },
    h('legend', null, 'Variables'),
    variables.map((one) =>
      h(
        'label',
        { key: one.name },
        h('span', null, one.name),
        h('input', {
          form: 'editor',
          autocomplete: 'off',
          spellcheck: false,
          placeholder: one.standard || one.message || (one.isNeeded ? 'needs a value' : 'empty'),
          'aria-invalid': lacking.includes(one) ? 'true' : null,
          title: one.message || null,
          ondraw: (node) => {
            if (node.value !== (values[one.name] ?? '')) node.value = values[one.name] ?? '';
          },
          oninput: (event) => write({ ...values, [one.name]: event.target.value }),
        }),
      )
    ),
  );
}
