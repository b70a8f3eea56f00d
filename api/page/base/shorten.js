// Shortens the server's sentences for narrow places, and names hosts in them. No other file looks into them, and nothing is decided here:
// a sentence with other words is shown in full.

/** A reason without the number of pending replicas, which is shown beside it. */
export const withoutPendingCount = (reason) => reason.replace(/: \d+ of \d+ replicas (wait|is waiting)/, '');

/** A problem's sentence without the part after a semicolon, if the headline ends in the same way. */
export function withoutRepetition(sentence, headline) {
  const end = sentence.lastIndexOf('; ');
  return end > 0 && headline.endsWith(sentence.slice(end)) ? `${sentence.slice(0, end)}.` : sentence;
}

/** The details of a headline without the remark that the bar above it makes. */
export const withoutSimulated = (details) => details.replace('Replicas are simulated.', '').trim();

/** The part of a problem's sentence that says why, or nothing. */
export const afterColon = (sentence) => sentence.split(': ')[1];

/** A sentence with other names for nodes such as `node_1`, except in commands and where a hostname precedes them: `db1 (node_1)`. */
export const withNodesRenamed = (text, rename) =>
  text.replace(/`[^`]*`|(?<![\w(./-])node_\d+(?![\w/-])/g, (found) => (found[0] === '`' ? found : rename(found)));
