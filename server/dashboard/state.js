// What the node says of itself and of the others, asked again and again.
import {get, stay_logged_in} from './api.js';

const EVERY = 400; // ms; an election takes about a second, and should be seen
const SAMPLE = 1000; // ms that a speed is taken from
const TIMEOUT = 4000;
const NAMES_EVERY = 10_000; // ms; the names of more than a hundred databases are fetched this often, and when their count changes

export const state = {
  status: null, // of /status, the last that came
  databases: new Set(), // all names, sorted; another Set whenever they change
  speed: {transactions: 0, busy: false}, // of the last second
  silent_since: 0, // ms; 0: the node answers
  refusal: '', // while it is silent: why the status was refused, if it was
  gone_since: new Map(), // node id -> when it was first seen unreachable
  takeover: null, // {from, to, time}: the last change of the leader
};

// What the login allows, as rqlite names it: "execute" to write, "leader-ops" to move leadership.
export const may = (permission) => !state.status?.http || state.status.http.user.may.includes(permission);
// Some databases only: then what belongs to the whole cluster is not for this user.
export const confined = () => state.status?.http.user.databases.length > 0;
// The warning that writers wait for a long transaction, if there is one.
export const blocked_writers = () => state.status.warnings.find(({kind}) => kind === 'blocked_writers');

let told = () => {};
let followers = 0;
let leader = 0; // the last that was reachable

function note_members(status) {
  const {leader_id, members, node_id} = status;
  if (leader_id && leader && leader_id !== leader) state.takeover = {from: leader, to: leader_id, time: Date.now()};
  if (leader_id && members.some(({id, reachable}) => id === leader_id && (reachable || id === node_id))) leader = leader_id;
  for (const {id, reachable} of status.members) {
    if (reachable || id === status.node_id) state.gone_since.delete(id);
    else if (!state.gone_since.has(id)) state.gone_since.set(id, Date.now());
  }
}

// How fast the cluster writes, from one second to the next.
function note_speed({transactions, commit_index}) {
  const now = performance.now();
  const {before} = state.speed;
  if (before && now - before.now < SAMPLE) return;
  const rate = before ? Math.max(0, transactions - before.transactions) / ((now - before.now) / 1000) : 0;
  state.speed = {before: {now, transactions, commit_index}, transactions: rate, busy: before ? commit_index > before.commit_index : false};
}

let fetched = null; // {names, count, time} of /databases

// The status lists only the first hundred.
async function names_of({databases, database_count: count}) {
  if (count <= databases.length) {
    fetched = null;
    return databases.filter((database) => database.state !== 'dropped').map(({name}) => name);
  }
  if (fetched?.count !== count || Date.now() - fetched.time > NAMES_EVERY)
    fetched = {names: (await get('databases', {timeout: TIMEOUT})).databases, count, time: Date.now()};
  return fetched.names;
}

function note_databases(names) {
  if (names.length !== state.databases.size || !names.every((name) => state.databases.has(name))) state.databases = new Set([...names].sort());
}

// Otherwise the cluster may have, or be about to get, a database that this node does not list.
export const lists_all_databases = () => state.status?.state === 'healthy' && !state.status.backup?.restoring;

// False: the node wants a login.
export async function look() {
  try {
    const status = await get('status', {timeout: TIMEOUT});
    note_databases(await names_of(status));
    note_speed(status);
    stay_logged_in();
    state.status = status;
    state.silent_since = 0;
    note_members(status);
  } catch (failure) {
    if (failure.status === 401) return false;
    state.refusal = failure.status ? failure.message : '';
    state.silent_since ||= Date.now();
  }
  told();
  return true;
}

// Looks again and again, until the node wants a login.
export async function follow(callback) {
  told = callback;
  fetched = null; // another user reaches other databases
  const mine = ++followers; // after a login, one that was there before ends
  while (mine === followers && (await look())) await new Promise((resolve) => setTimeout(resolve, EVERY));
}
