// Requests to the node that has served this page (http.md). Who has logged in, a cookie tells that no script can read. The node believes it only
// with the header below, which no page of another host can send.
import {jsonOf} from './values.js';

const ANSWER_MAX = 32 << 20; // bytes of one answer that the page takes
const RENEW = 600_000; // ms; a session ends when nothing renews it for an hour
const HEADERS = {'X-Requested-With': 'dashboard'};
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

async function textOf(response) {
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let text = '';
  for (let size = 0; ;) {
    const {done, value} = await reader.read();
    if (done) return text + decoder.decode();
    size += value.length;
    if (size > ANSWER_MAX) {
      reader.cancel();
      throw new Failure(
        'The answer is larger than 32 MiB, which is too much for this page: add a LIMIT. What was written stays written.',
        413,
      );
    }
    text += decoder.decode(value, {stream: true});
  }
}

// The text of the answer, or with `file` its bytes. `path` is relative to the address of the node: "status".
export async function ask(path, {body, method = body === undefined ? 'GET' : 'POST', timeout = 60000, quiet = false, file = false, headers = {}} = {}) {
  let response;
  let text;
  try {
    response = await fetch('../' + path, {
      method,
      headers: {...HEADERS, ...(typeof body === 'string' ? {'Content-Type': 'application/json'} : {}), ...headers},
      body,
      cache: 'no-store',
      credentials: 'same-origin',
      signal: AbortSignal.timeout(timeout),
    });
    text = file && response.ok ? await response.blob() : await textOf(response);
  } catch (error) {
    if (error instanceof Failure) throw error;
    const write = body === undefined ? '' : ' If this was a write, it may have been applied: look before you repeat it.';
    throw new Failure('The node has not answered.' + write, 0);
  }
  if (response.ok) return text;
  let why = text;
  try {
    why = JSON.parse(text).error || text;
  } catch {
    /* not JSON: the text itself */
  }
  if (response.status === 401 && !quiet) askForLogin(/^the session has ended/.test(why) ? 'Your session has ended, or the password was changed.' : '');
  throw new Failure(why, response.status);
}

// Integers beyond 2^53 become texts, so that no digit changes.
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?/g;
const as_text = (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token);
// Most answers have none, and a large one is read many times faster then.
export const parse = (text) => JSON.parse(/\d{16}/.test(text) ? text.replace(TOKENS, as_text) : text);

export const get = async (path, options) => parse(await ask(path, options));

// Runs statements `{sql, values}` (sql.js) on a database; an array with a result for each. `how`: "query" only reads, "request" does both.
export async function run(how, database, statements, parameters = {}) {
  const query = new URLSearchParams({...(database ? {db: database} : {}), ...parameters});
  const body = statements.map(({sql, values = []}) => `[${[JSON.stringify(sql), ...values.map(jsonOf)].join(',')}]`);
  return (await get(`db/${how}?${query}`, {body: `[${body.join(',')}]`})).results;
}

// What this node has; the first error is thrown.
export async function read(database, ...statements) {
  const results = await run('query', database, statements, {level: 'none', transaction: ''});
  const failed = results.find((result) => result.error);
  if (failed) throw new Failure(failed.error, 200);
  return results.map((result) => result.values || []);
}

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
