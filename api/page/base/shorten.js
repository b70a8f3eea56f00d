// Shortens the server's sentences for narrow places, and names hosts in them. No other file looks into them, and nothing is decided here:
// a sentence with other words is shown in full.

/** A reason without the number of pending replicas, which is shown beside it. */
export const withoutPendingCount = (reason) => reason.replace(/: \d+ of \d+ replicas (wait|is waiting)/, '');

/** The part of a problem's sentence that says why, or nothing. */
export const afterColon = (sentence) => sentence.split(': ')[1];

/** A sentence with other names for nodes such as `node_1`, except in commands and where a hostname precedes them: `db1 (node_1)`. */
export const withNodesRenamed = (text, rename) =>
  text.replace(/`[^`]*`|(?<![\w(./-])node_\d+(?![\w/-])/g, (found) => (found[0] === '`' ? found : rename(found)));
