// The steps of a scenario file, with comments between them, and their YAML.

const WIDTH = 100; // characters; a longer mapping gets a line for each field

/** Why an action cannot be repeated. */
export class LeftOut extends Error {}

/** Throws LeftOut unless the condition holds. */
export function need(condition, why) {
  if (!condition) throw new LeftOut(why);
}

export const seconds = (ns) => `${Math.max(0.1, Math.round(ns / 1e8) / 10)}s`;

export class Script {
  lines = []; // steps, and the texts of comments
  elapsed_ns = 0; // the sum of all waits

  add(line) {
    this.lines.push(line);
  }

  wait(ns) {
    if (ns <= 0) return;
    this.add({ wait: seconds(ns) });
    this.elapsed_ns += ns;
  }

  /** Returns the items of `steps` in the file. */
  items() {
    return this.lines.map((line) => (typeof line === 'string' ? `\n  ${comment(line)}` : `  - ${block(line, '    ')}`));
  }
}

export const comment = (text) => `# ${text.replace(/[\s\p{C}]+/gu, ' ')}`;
export const isMapping = (value) => value?.constructor === Object;

/** Writes a mapping in YAML's block style. All lines but the first get the `indent`. */
export function block(mapping, indent = '') {
  const fields = Object.entries(mapping).map(([name, value]) => {
    const line = `${flow(name)}: ${flow(value)}`;
    if (indent.length + line.length <= WIDTH || !isMapping(value)) return line;
    return `${flow(name)}:\n${indent}  ${block(value, `${indent}  `)}`;
  });
  return fields.join(`\n${indent}`);
}

/** Writes a value in YAML's flow style. Only simple words and times go without quotes. */
function flow(value) {
  if (Array.isArray(value)) return `[${value.map(flow).join(', ')}]`;
  if (isMapping(value)) return `{${Object.entries(value).map((field) => field.map(flow).join(': ')).join(', ')}}`;
  if (typeof value !== 'string') return String(value);
  const isPlain = /^([a-z][\w>-]*|[\d.]+[smh])$/i.test(value) && !/^(y|n|yes|no|on|off|true|false|null)$/i.test(value);
  const escape = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return isPlain ? value : JSON.stringify(value).replace(/[\x7f-\x9f\u2028\u2029\ufeff]/g, escape);
}
