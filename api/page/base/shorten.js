// Shortens the server's sentences for narrow places. No other file looks into them, and nothing is decided here:
// a sentence with other words is shown in full.

/** A reason without the number of pending replicas, which is shown beside it. */
export const withoutPendingCount = reason => reason.replace(/: \d+ of \d+ replicas (wait|is waiting)/, '');

/** The part of a problem's sentence that says why, or nothing. */
export const afterColon = sentence => sentence.split(': ')[1];
