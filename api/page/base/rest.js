// Requests to the server. The token, where it needs one, is asked for once and shared by all tabs. It is no cookie, because
// a browser sends cookies of localhost to every port there.

const TOKEN = 'raftyard-token';

/** What a copied curl command names, with the prefix under which another application has mounted this page. */
export const server = location.host + location.pathname.replace(/\/[^/]*$/, '');
export const token = {
  get: () => localStorage.getItem(TOKEN),
  set: (value) => localStorage.setItem(TOKEN, value),
};

/** The server prints a link with its token, which must not stay in the address or the history of the browser. */
export function signIn() {
  const [, given] = location.hash.match(/^#token=(.+)$/) ?? [];
  if (!given) return;
  token.set(decodeURIComponent(given));
  history.replaceState(null, '', location.pathname + location.search);
}

/** Forgets the token, and everything that was loaded with it. */
export function signOut() {
  localStorage.removeItem(TOKEN);
  forgetAll();
}

function forgetAll() {
  sessionStorage.clear();
  location.reload();
}

/** Signing out in one tab also ends the others, whose open streams would otherwise continue. */
export const followSignOut = () =>
  addEventListener('storage', ({ key, newValue }) => key === TOKEN && newValue == null && forgetAll());

let wasSignedIn = false;

export async function request(path, { method = 'GET', body, accept, signal } = {}) {
  // After signing out, the page keeps running until it has been reloaded.
  if (wasSignedIn && !token.get()) throw Object.assign(new Error('You have signed out'), { status: 401 });
  wasSignedIn = Boolean(token.get());
  const [foreign] = token.get()?.match(/[^\x20-\xff]/u) ?? [];
  if (foreign) {
    throw Object.assign(new Error(`The token contains ${foreign}, so it was not copied exactly`), { status: 403 });
  }
  const headers = {
    ...(token.get() && { Authorization: `Bearer ${token.get()}` }),
    ...(accept && { Accept: accept }),
    ...(body && { 'Content-Type': 'application/json' }),
  };
  const response = await fetch(path.slice(1), { method, headers, signal, body: body && JSON.stringify(body) })
    .catch(throwInWords);
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  throw Object.assign(new Error(problem.detail ?? `HTTP ${response.status}`), {
    hint: problem.hint,
    status: response.status,
    isStale: problem.error === 'StaleVersion',
  });
}

/** Browsers report a lost connection as a TypeError, each with its own words. */
function throwInWords(error) {
  throw error instanceof TypeError ? new Error(`${server} does not respond`) : error;
}

/** What has gone wrong, and what to do. */
export const explain = ({ message, hint }) => [message, hint].filter(Boolean).join('; ');

export const ask = (path, options) => request(path, options).then((response) => response.json());

/** What a response brings, in batches as it arrives, cut at `end`. */
async function* parts(response, end) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let text = '';;) {
      const { done, value } = await reader.read().catch(throwInWords);
      if (done) return;
      const whole = (text + value).split(end);
      text = whole.pop();
      if (whole.length) yield whole;
    }
  } finally {
    reader.cancel().catch(() => {});
  } // whoever has read enough frees the connection
}

/** The server's events after `since`, until the connection ends. */
export async function* stream(path, since, signal) {
  for await (
    const blocks of parts(await request(`${path}?since=${since}`, { accept: 'text/event-stream', signal }), '\n\n')
  ) {
    const events = blocks.filter((block) => !/^event:/m.test(block)).map((block) => /^data: (.*)$/m.exec(block)).filter(
      Boolean,
    ).map(([, data]) => JSON.parse(data));
    if (events.length) yield events;
  }
}

/** Lines of JSON, until the connection ends. */
export async function* lines(path, signal) {
  for await (const found of parts(await request(path, { signal }), '\n')) yield found.map((line) => JSON.parse(line));
}
