// The view "Activity": who holds and who waits for a write lock on any node, with a button that ends it; and the slow log.
import {get} from './api.js';
import {confirm} from './dialogs.js';
import {count, duration, h, say, target} from './dom.js';
import {may, state} from './state.js';

/** @typedef {{node: number, database: string, pid: ?number, program: ?string, user: ?string, sql: ?string}} Work */
/** @typedef {Work & {id: string, state: string, age_ms: number, blocked_by: ?string}} Active */
/** @typedef {Work & {time: string, total_ms: number, lock_ms: number, run_ms: number, replication_ms: number}} Slow */
/** @typedef {{element: HTMLElement, update?: (row: Work, all: Work[]) => void}} Line */

const EVERY = 1000; // ms; each request asks all nodes
const TIMEOUT = 10_000;
const ROWS_MAX = 200;
const STATES = {
  writing: 'holds the write lock',
  waiting: 'for the write lock',
  reading: 'keeps the -wal from shrinking',
  committing: 'waits for replication',
  cancelled: 'still has its snapshot',
};

/** @type {(work: Work) => string} */
const client_of = ({user, program, pid}) => [user && `user ${user}`, program, pid && `pid ${pid}`].filter(Boolean).join(', ') || 'unknown client';

/** One row of the activity. Its elements stay: a button that changes while it is pressed does nothing. */
class ActiveLine {
  /** @param {(row: Active) => void} cancel */
  constructor(cancel) {
    this.state = h('strong');
    this.detail = h('small');
    this.cells = [h('td'), h('td'), h('td', {class: 'name'}), h('td', {class: 'name'}), h('td', {class: 'mono statement'}), h('td', {class: 'mono'})];
    this.button = h('button', {class: 'small grave', onclick: () => cancel(this.row)}, 'Cancel');
    this.element = h('tr', {}, h('td', {}, this.state, this.detail), this.cells, h('td', {class: 'end'}, this.button));
  }

  /** @type {(row: Active, all: Active[]) => void} */
  update(row, all) {
    this.row = row;
    const blocked = all.filter(({blocked_by}) => blocked_by === row.id).length;
    this.element.className = blocked > 0 ? 'blocker' : '';
    this.element.dataset.state = row.state;
    say(this.state, row.state);
    say(this.detail, row.blocked_by ? `for ${row.blocked_by}` : blocked > 0 ? `blocks ${count(blocked)}` : (STATES[row.state] ?? ''));
    const texts = [duration(Math.max(1, row.age_ms)), String(row.node), row.database, client_of(row), row.sql ?? '–', row.id];
    texts.forEach((text, i) => say(this.cells[i], text));
    this.button.hidden = !may('execute') && row.user !== state.status.http.user.name; // of the rest, the node may refuse some
    this.button.disabled = ['committing', 'cancelled'].includes(row.state);
    this.button.setAttribute('aria-label', `Cancel ${row.id}`);
  }
}

/** @type {(row: Slow) => Line} The longest part of the time is bold. */
function slow_line(row) {
  const date = new Date(row.time);
  const parts = [row.lock_ms, row.run_ms, row.replication_ms];
  const in_ms = (ms) => `${count(Math.round(ms))} ms`;
  const element = h(
    'tr',
    {},
    h('td', {}, h('time', {datetime: row.time}, date.toLocaleTimeString('en-GB'), h('small', {}, date.toLocaleDateString('sv')))),
    h('td', {}, in_ms(row.total_ms)),
    parts.map((ms) => h('td', {}, h(ms === Math.max(...parts) ? 'strong' : 'span', {}, in_ms(ms)))),
    h('td', {}, String(row.node)),
    h('td', {class: 'name'}, row.database),
    h('td', {class: 'name'}, client_of(row)),
    h('td', {class: 'mono statement'}, row.sql ?? '–'),
  );
  return {element};
}

/** A card with the rows of one route. */
class Listing {
  /** @param {{route: string, title: string, columns: string[], empty: string, key_of: (row: Work) => string, line_of: (row: Work) => Line}} kind */
  constructor(kind) {
    this.kind = kind;
    /** @type {Map<string, Line>} */
    this.lines = new Map();
    this.due = 0;
    this.trouble = h('p', {class: 'warning', role: 'status', hidden: true});
    this.note = h('p', {class: 'soft'}, 'Loading…');
    this.body = h('tbody');
    const head = h('thead', {}, h('tr', {}, kind.columns.map((column) => (column ? h('th', {scope: 'col'}, column) : h('td')))));
    this.table = h('div', {class: 'scroll', tabindex: 0, hidden: true}, h('table', {class: 'plain'}, head, this.body));
    this.element = h('section', {class: `card ${kind.route}`}, h('h2', {}, kind.title), this.trouble, this.table, this.note);
  }

  /** @returns {Promise<void>} */
  async update() {
    if (performance.now() < this.due) return;
    this.due = Infinity;
    try {
      const {[this.kind.route]: rows, missing} = await get(this.kind.route, {timeout: TIMEOUT});
      this.show(rows, missing.length > 0 ? `This list is incomplete: no answer from node ${missing.join(', node ')}.` : '');
    } catch (failure) {
      this.show([], failure.message);
    }
    this.due = performance.now() + EVERY;
  }

  /** @type {(rows: Work[], trouble: string) => void} Rows that remain are not moved, so they keep the focus and the selection. */
  show(rows, trouble) {
    const before = this.lines;
    this.lines = new Map();
    for (const row of rows.slice(0, ROWS_MAX)) {
      let key = this.kind.key_of(row);
      while (this.lines.has(key)) key += '+'; // two slow statements can be alike in everything
      const line = before.get(key) ?? this.kind.line_of(row);
      line.update?.(row, rows);
      this.lines.set(key, line);
    }
    for (const [key, {element}] of before) if (!this.lines.has(key)) element.remove();
    [...this.lines.values()].forEach(({element}, i) => {
      if (this.body.children[i] !== element) this.body.insertBefore(element, this.body.children[i] ?? null);
    });
    this.table.hidden = rows.length === 0;
    this.trouble.hidden = !trouble;
    say(this.trouble, trouble);
    say(this.note, rows.length > ROWS_MAX ? `The first ${ROWS_MAX} of ${count(rows.length)}.` : rows.length > 0 || trouble ? '' : this.kind.empty);
  }
}

export class ActivityView {
  constructor() {
    this.element = h('div', {class: 'operate stack'});
  }

  /** Begins empty: the rows of the last visit are old, and may be another user's. */
  open() {
    this.outcome = h('p', {role: 'status'});
    this.listings = [
      new Listing({
        route: 'activity',
        title: 'Now, oldest first',
        columns: ['State', 'Age', 'Node', 'Database', 'Client', 'SQL', 'Id', ''],
        empty: 'Nothing holds or waits for a write lock, and the server runs no statement.',
        key_of: ({id}) => id,
        line_of: () => new ActiveLine((row) => this.cancel(row)),
      }),
      new Listing({
        route: 'slow_log',
        title: 'Slow log, newest first',
        columns: ['Time', 'Total', 'Lock wait', 'Running', 'Replication', 'Node', 'Database', 'Client', 'SQL'],
        empty: 'Nothing took longer than slow_log_ms.',
        key_of: (row) => JSON.stringify(row),
        line_of: slow_line,
      }),
    ];
    this.element.replaceChildren(h('div', {class: 'heading'}, h('h1', {}, 'Activity'), this.outcome), ...this.listings.map(({element}) => element));
  }

  /** @returns {void} */
  update() {
    for (const listing of this.listings) listing.update();
  }

  /** @type {(row: Active) => Promise<void>} */
  async cancel(row) {
    const what = ['writing', 'reading'].includes(row.state) ? 'transaction' : 'statement';
    const whose = `${client_of(row)} on node ${row.node}`;
    const effect = row.state === 'writing' ? 'Its changes are rolled back, and its client gets an error.' : 'Its client gets an error.';
    const answer = await confirm(`Cancel this ${what}?`, `It belongs to ${whose}. ${effect}`, `Cancel the ${what}`, {
      grave: true,
      leave: 'Keep it',
      code: row.sql,
      target: target('in', row.database),
      answer: () => get(`activity/${encodeURIComponent(row.id)}`, {method: 'DELETE'}),
    });
    if (!answer) return;
    this.outcome.className = answer.cancelled ? 'done' : 'warning';
    say(this.outcome, answer.cancelled ? `Cancelled the ${what} of ${whose}.` : `Nothing was cancelled: the ${what} has ended, or already commits.`);
  }
}
