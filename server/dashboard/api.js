// Requests to the node that has served this page (http.md). Who has logged in, a cookie tells that no script can read. The node believes it only
// with the header below, which no page of another host can send.
import {MSGPACK, RawText, pack, unpack} from './msgpack.js';
import {packed_of} from './values.js';

const ANSWER_MAX = 32 << 20; // bytes of one answer that the page takes
const RENEW = 600_000; // ms; a session ends when nothing renews it for an hour
export const HEADERS = {'X-Requested-With': 'dashboard'};
export const WRONG = 'That is not the password, or not the secret of this node.';

let renewed = 0; // when; 0: nobody has logged in by this page yet
let askForLogin = () => {};

export class Failure extends Error {
  // `status` 0: nobody has answered.
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

export function onLogin(callback) {
  askForLogin = callback;
}

export function unanswered(writes) {
  return new Failure('The node has not answered.' + (writes ? ' If this was a write, it may have been applied: look before you repeat it.' : ''), 0);
}

// The Failure for an answer with this status and text. `quiet`: 401 does not ask for a login. `writes`: as for unanswered().
export function refusal(status, text, {quiet = false, writes = false} = {}) {
  let why = text;
  try {
    why = JSON.parse(text).error || text;
  } catch {
    // The node's errors are JSON, so this is a proxy's. It may have passed the request on before it gave up.
    if (status >= 500) return new Failure(`${unanswered(writes).message} A proxy reports HTTP ${status}.`, 0);
    if (status === 413) why = 'A proxy refuses a request of this size (HTTP 413). Raise its limit; in nginx that is client_max_body_size.';
    else if (/^\s*(<|$)/.test(text)) why = `A proxy refuses this request (HTTP ${status}).`;
  }
  if (status === 401 && !quiet) askForLogin(/^the session has ended/.test(why) ? 'Your session has ended, or the password was changed.' : '');
  return new Failure(why, status);
}

async function content_of(response) {
  const reader = response.body.getReader();
  const parts = [];
  let size = 0;
  for (let part; !(part = await reader.read()).done; parts.push(part.value)) {
    size += part.value.length;
    if (size > ANSWER_MAX) {
      reader.cancel();
      throw new Failure('The answer is larger than 32 MiB, which is too much for this page: add a LIMIT. What was written stays written.', 413);
    }
  }
  const content = new Uint8Array(size);
  parts.reduce((at, part) => (content.set(part, at), at + part.length), 0);
  return content;
}

// The bytes of the answer. `path` is relative to the address of the node: "status". `body`: JSON text, or a Blob with its type.
async function exchange(path, {body, method = body === undefined ? 'GET' : 'POST', timeout = 60000, quiet = false, headers = {}} = {}) {
  const writes = method !== 'GET' && path !== 'session';
  let response;
  let content;
  try {
    response = await fetch('../' + path, {
      method,
      headers: {...HEADERS, ...(typeof body === 'string' ? {'Content-Type': 'application/json'} : {}), ...headers},
      body,
      cache: 'no-store',
      credentials: 'same-origin',
      signal: AbortSignal.timeout(timeout),
    });
    content = await content_of(response);
  } catch (error) {
    throw error instanceof Failure ? error : unanswered(writes);
  }
  if (!response.ok) throw refusal(response.status, new TextDecoder().decode(content), {quiet, writes});
  return content;
}

export const ask = async (path, options) => new TextDecoder().decode(await exchange(path, options));

// Integers beyond 2^53 become texts, so that no digit changes.
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?/g;
const as_text = (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token);
// Most answers have none, and a large one is read many times faster then.
const parse = (text) => JSON.parse(/\d{16}/.test(text) ? text.replace(TOKENS, as_text) : text);

export const get = async (path, options) => parse(await ask(path, options));

// Of statements `{sql, values}` (sql.js). SQL travels as MessagePack: in JSON, 5.0 becomes 5, and dates and booleans are rewritten as in rqlite.
export const body_of = (statements) => pack(statements.map(({sql, values = []}) => [sql, ...values.map(packed_of)]));

// Runs statements on a database; an array with a result for each, as msgpack.js reads it. `how`: "query" only reads, "request" does both.
export async function run(how, database, statements, parameters = {}) {
  const query = new URLSearchParams({...(database ? {db: database} : {}), ...parameters});
  return unpack(await exchange(`db/${how}?${query}`, {body: body_of(statements), headers: {Accept: MSGPACK}})).results;
}

// The rows of each statement, from what this node has; the first error is thrown.
export async function read_exactly(database, ...statements) {
  const results = await run('query', database, statements, {level: 'none', transaction: ''});
  const failed = results.find((result) => result.error);
  if (failed) throw new Failure(String(failed.error), 200);
  return results.map((result) => result.values || []);
}

function plain(packed) {
  if (typeof packed === 'bigint') return Number.isSafeInteger(Number(packed)) ? Number(packed) : String(packed);
  return packed instanceof RawText ? String(packed) : packed;
}

// The same for names and counts, as numbers and strings.
export const read = async (...query) => (await read_exactly(...query)).map((rows) => rows.map((row) => row.map(plain)));

// The answer sets the cookie. Without a name, `password` is the secret of the node.
export async function log_in(name, password) {
  const bytes = new TextEncoder().encode(`${name}:${password}`);
  await ask('session', {method: 'POST', quiet: true, headers: {Authorization: 'Basic ' + btoa(String.fromCharCode(...bytes))}});
  renewed = Date.now();
}

export async function log_out() {
  await ask('session', {method: 'DELETE', quiet: true});
}

// Called now and then while the page is open.
export function stay_logged_in() {
  if (Date.now() - renewed < RENEW) return;
  renewed = Date.now();
  ask('session', {method: 'POST', quiet: true}).catch(() => {}); // where nobody logs in, or by other means
}
