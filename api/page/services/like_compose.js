// Adds the line with which a new stack is deployed as by `raftyard up`. The rest of the file stays as it was written.

import { withoutComments } from './variables.js';

const KEY = /["']?x-raftyard["']?[ \t]*:/.source;
const COMMENT = '# Update and roll back as `raftyard up` does.';

/** Whether a file has the setting, with either value. */
export const statesLikeCompose = (text) => /(^|[\s{,])["']?like_compose["']?\s*:/.test(withoutComments(text));

/** What to insert, and where: `{at, added}`. Null if the file's own `x-raftyard` cannot be extended, such as an alias. */
export function likeComposeEdit(text) {
  const plain = withoutComments(text);
  const start = plain.match(/^\uFEFF?(?:[ \t]*(?:%.*|---)?[ \t]*\r?\n)*/)[0].length;
  const indent = plain.slice(start).match(/^ */)[0];
  if (plain[start + indent.length] === '{') return editFlowDocument(plain, start + indent.length + 1);
  const own = plain.match(new RegExp(`^${indent}${KEY}[ \\t]*(?:&\\S+[ \\t]*)?`, 'm'));
  if (!own) return { at: start, added: `${indent}${COMMENT}\n${indent}x-raftyard: {like_compose: true}\n` };
  const end = own.index + own[0].length, [, before, first] = plain.slice(end).match(/^(\s*)(.?)/);
  if (first === '{') return editFlowMapping(plain, end + before.length + 1);
  if (first && !before.includes('\n')) return null;
  const inner = before.slice(before.lastIndexOf('\n') + 1), isEmpty = !first || inner.length <= indent.length;
  return { at: end + before.search(/\r?\n|$/), added: `\n${isEmpty ? `${indent}  ` : inner}like_compose: true` };
}

/** For JSON, and YAML in braces. Services have an `x-raftyard`, too, so only the outermost keys count. */
function editFlowDocument(plain, start) {
  let depth = 0;
  for (const token of plain.matchAll(new RegExp(`${KEY}\\s*\\{?|"(?:\\\\.|[^"\\\\])*"|[{}[\\]]`, 'g'))) {
    const [word] = token, opens = /[{[]$/.test(word);
    if (depth === 1 && new RegExp(`^${KEY}`).test(word)) {
      return opens ? editFlowMapping(plain, token.index + word.length) : null;
    }
    if (opens) depth++;
    else if (/^[}\]]$/.test(word)) depth--;
  }
  return { at: start, added: '"x-raftyard": {"like_compose": true}, ' };
}

function editFlowMapping(plain, at) {
  const first = plain.slice(at).trimStart()[0];
  if (first === '}') return { at, added: '"like_compose": true' };
  return { at, added: first === '"' ? '"like_compose": true, ' : 'like_compose: true, ' };
}
