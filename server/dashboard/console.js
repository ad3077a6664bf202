// The view "SQL": runs what is typed, on one database, and shows what each statement did.
import {run} from './api.js';
import {NOT_UTF8, beginning, visible} from './cells.js';
import {Completion} from './complete.js';
import {DatabaseChoice} from './database_choice.js';
import {confirm} from './dialogs.js';
import {count, duration, h, plural, say, target, warning} from './dom.js';
import {export_query} from './export.js';
import {RawText} from './msgpack.js';
import {plan_of} from './plan.js';
import {danger, is_query, split} from './sql.js';
import {may, state} from './state.js';
import {literal, value_of} from './values.js';

const HISTORY = 'hiqlite history';
const HISTORY_MAX = 50;
const DATABASE = 'hiqlite database';
const ROWS_SHOWN = 1000;
const TEXT_SHOWN = 60;
const MAY_BE_APPLIED = /^hiqlite: HQL_(UNKNOWN_OUTCOME|COMMITTED):/;

const LEVELS = {
  weak: ['linearizable', {level: 'weak'}],
  current: ['current', {level: 'current'}],
  second: ['at most 1 s old', {level: 'none', freshness: '1s'}],
  none: ['local', {level: 'none'}],
};

function history() {
  try {
    return JSON.parse(localStorage.getItem(HISTORY)) || [];
  } catch {
    return [];
  }
}

function remember(script) {
  const all = [script, ...history().filter((each) => each !== script)].slice(0, HISTORY_MAX);
  try {
    localStorage.setItem(HISTORY, JSON.stringify(all));
  } catch {
    /* full, or switched off: there is no history then */
  }
}

const is_number = (packed) => ['number', 'bigint'].includes(typeof packed);

function cell(packed) {
  const value = value_of(packed);
  const {type} = value;
  const text = type === 'blob' || type === 'null' ? literal(value) : value.text;
  const short = beginning(text, TEXT_SHOWN);
  if (short === text) return h('td', {class: type, title: type}, visible(text));
  // A click shows all of a long text.
  const onclick = ({currentTarget: self}) => {
    if (getSelection().isCollapsed) self.replaceChildren(...(self.classList.toggle('whole') ? [text] : visible(short + '…')));
  };
  return h('td', {class: `${type} long`, title: `${type}, ${count(text.length)} characters`, onclick}, visible(short + '…'));
}

function warning_of({warning: told, columns, values = []}) {
  const odd = values.slice(0, ROWS_SHOWN).find((row) => row.some((packed) => packed instanceof RawText));
  const column = odd && columns[odd.findIndex((packed) => packed instanceof RawText)];
  const text = told ?? (odd && `Column "${column}" has ${NOT_UTF8}. CAST(... AS BLOB) shows them.`);
  return text && warning(text);
}

function outcome(result) {
  if (result.error) return 'failed';
  if (result.columns) return plural(result.values?.length || 0, 'row');
  return result.rows_affected ? `${plural(result.rows_affected, 'row')} changed` : 'done';
}

// `on_export()` is for queries only: an export runs the statement again.
function show(statement, result, on_export) {
  const rows = result.values || [];
  return h(
    'section',
    {class: `result card${result.error ? ' failed' : ''}`},
    h(
      'header',
      {},
      h('code', {title: statement}, statement.replace(/\s+/g, ' ').slice(0, 300)),
      h(
        'span',
        {},
        outcome(result),
        result.time && h('small', {}, duration(result.time * 1000)),
        rows.length > 0 && is_query(statement) && h('button', {class: 'small export', onclick: on_export}, 'Export'),
      ),
    ),
    result.columns &&
      rows.length > 0 &&
      h(
        'div',
        {class: 'scroll rows', tabindex: 0},
        h(
          'table',
          {},
          h(
            'thead',
            {},
            h(
              'tr',
              {},
              result.columns.map((column, i) => h('th', {scope: 'col', class: is_number(rows[0][i]) && 'number'}, column)),
              h('td'),
            ),
          ),
          h(
            'tbody',
            {},
            rows.slice(0, ROWS_SHOWN).map((row) => h('tr', {}, row.map(cell), h('td'))),
          ),
        ),
      ),
    rows.length > ROWS_SHOWN && h('p', {class: 'soft'}, `The first ${count(ROWS_SHOWN)} of ${count(rows.length)} rows.`),
    warning_of(result),
    result.error && h('p', {class: 'error', role: 'alert'}, result.error),
  );
}

// What the console starts on: the database that this tab had before a reload, or else the largest that the status lists.
function first_database() {
  const largest = state.status.databases.reduce((most, each) => (each.page_count > (most?.page_count ?? -1) ? each : most), null);
  return sessionStorage.getItem(DATABASE) || largest?.name || 'hiqlite.db';
}

export class ConsoleView {
  constructor() {
    this.input = h('textarea', {
      id: 'sql',
      rows: 7,
      spellcheck: 'false',
      autocapitalize: 'off',
      autocomplete: 'off',
      'aria-label': 'SQL',
      placeholder: 'SELECT …; several statements are fine',
      onkeydown: (event) => {
        if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
        event.preventDefault();
        this.run();
      },
    });
    this.complete = new Completion(this.input);
    this.database = new DatabaseChoice({'aria-label': 'Database'}, () => this.note_choice());
    this.level = h(
      'select',
      {'aria-label': 'Read consistency'},
      Object.entries(LEVELS).map(([value, [title]]) => h('option', {value}, title)),
    );
    this.together = h('input', {type: 'checkbox', checked: true});
    this.foreign = h('input', {type: 'checkbox', checked: true});
    this.button = h('button', {class: 'main', onclick: () => this.run()}, 'Run', h('kbd', {}, 'Ctrl ↵'));
    this.note = h('p', {class: 'soft', role: 'status'});
    this.limit = h('span', {class: 'soft'});
    this.results = h('div', {class: 'results'});
    this.past = h('ol', {class: 'history'});
    this.element = h(
      'div',
      {class: 'console'},
      h('h1', {class: 'hidden'}, 'SQL'),
      h(
        'div',
        {class: 'card editor'},
        this.input,
        this.complete.list,
        h(
          'div',
          {class: 'tools'},
          this.button,
          h('label', {}, 'in ', this.database.element),
          h('button', {title: 'How SQLite will find the rows. Nothing runs.', onclick: () => this.explain()}, 'Plan'),
          h('label', {}, 'read consistency ', this.level),
          h('label', {title: 'If one statement fails, nothing is changed.'}, this.together, 'one transaction'),
          h('label', {title: 'As PRAGMA foreign_keys = ON'}, this.foreign, 'foreign keys'),
          this.limit,
        ),
      ),
      h('div', {class: 'outcome'}, this.note, this.results),
      h('details', {class: 'card past'}, h('summary', {}, 'History'), this.past),
    );
    this.show_history();
  }

  open() {
    this.database.choose(this.database.name || first_database());
    this.note_choice();
    this.input.focus();
  }

  note_choice() {
    sessionStorage.setItem(DATABASE, this.database.name);
    this.complete.learn(this.database.name);
  }

  update() {
    const creates = state.databases.has(this.database.name) ? '' : `A write creates ${this.database.name}.`;
    say(this.limit, may('execute') ? creates : 'You may read here, and not write.');
    this.database.update();
  }

  show_history() {
    const all = history();
    this.past.replaceChildren(
      ...all.map((script) =>
        h(
          'li',
          {},
          h(
            'button',
            {
              onclick: () => {
                this.input.value = script;
                this.input.focus();
              },
            },
            script,
          ),
        ),
      ),
    );
    this.past.parentElement?.toggleAttribute('hidden', all.length === 0);
  }

  // All of them, or those that are marked.
  statements() {
    const {selectionStart: from, selectionEnd: to, value} = this.input;
    return split(from === to ? value : value.slice(from, to));
  }

  async explain() {
    const database = this.database.name;
    const asked = (this.asked = {});
    const plans = this.statements().map((statement) =>
      plan_of(database, statement).catch((failure) => h('p', {class: 'error', role: 'alert'}, failure.message)),
    );
    const shown = await Promise.all(plans);
    if (asked !== this.asked) return; // a late plan must not hide what was asked for after it
    this.results.replaceChildren(...shown);
    say(this.note, `${database}: nothing was run`);
  }

  async run() {
    const database = this.database.name;
    const statements = this.statements();
    if (statements.length === 0 || this.button.disabled) return;
    for (const statement of statements) {
      const why = danger(statement);
      const options = {code: statement, grave: true, target: target('in', database)};
      if (why && !(await confirm('Run this?', `This statement ${why}`, 'Run', options))) return;
    }
    remember(this.input.value.trim());
    this.show_history();
    this.button.disabled = true;
    this.asked = null;
    say(this.note, `${database}: running…`);
    const began = performance.now();
    const [, consistency] = LEVELS[this.level.value];
    try {
      const results = await run(
        'request',
        database,
        statements.map((sql) => ({sql})),
        {
          ...consistency,
          timings: '',
          ...(this.together.checked ? {transaction: ''} : {}),
          foreign_keys: this.foreign.checked ? '1' : '0',
        },
      );
      const card = (result, i) => show(statements[i] || '', result, () => export_query(database, statements[i], consistency));
      this.results.replaceChildren(...results.map(card));
      const failed = results.some((result) => result.error && !MAY_BE_APPLIED.test(result.error));
      const whole = this.together.checked && statements.length > 1 ? 'Nothing was changed, because one statement failed. ' : '';
      say(this.note, `${database}: ${failed ? whole : ''}${plural(statements.length, 'statement')} in ${duration(performance.now() - began)}`);
    } catch (failure) {
      say(this.note, `${database}: the request failed`);
      this.results.replaceChildren(h('p', {class: 'error', role: 'alert'}, failure.message));
    }
    this.button.disabled = false;
  }
}
