// The rows of one table: a page of them at a time, sorted and filtered by the node.
import {read_exactly} from './api.js';
import {excerpt_cell, excerpt_sql} from './cells.js';
import {count, h, say, target} from './dom.js';
import {export_table} from './export.js';
import {condition} from './filter.js';
import {delete_rows, edit_cell, insert_row} from './rows.js';
import {join, sql} from './sql.js';
import {may} from './state.js';
import {name, value_of} from './values.js';

const PAGE = 100;
const COUNTED = 100_000; // more rows are not counted: that would read the whole table

export class Grid {
  constructor(database, table, on_import) {
    this.database = database;
    this.table = table;
    this.page = 0;
    this.sort = null; // {column: index, down}
    this.filters = table.columns.map(() => '');
    this.chosen = new Set(); // indexes of rows
    const changes = (this.changes = table.key.length > 0 && may('execute'));
    const fixed = table.key.length > 0 ? 'You may read here, and not write. ' : 'The rows of a view cannot be changed here. ';
    this.remove = h('button', {class: 'grave', hidden: true, onclick: () => this.remove_chosen()});
    this.refresh = h('button', {title: 'A dot: something was written to this database since', onclick: () => this.load()}, 'Refresh');
    this.range = h('span', {class: 'soft', role: 'status'});
    this.back = h('button', {'aria-label': 'Previous page', onclick: () => this.turn(-1)}, '‹');
    this.next = h('button', {'aria-label': 'Next page', onclick: () => this.turn(1)}, '›');
    this.error = h('p', {class: 'error', role: 'alert', hidden: true});
    this.head = h('tr');
    this.body = h('tbody', {
      onkeydown: (event) => this.key(event),
      ondblclick: (event) => this.edit(event.target.closest('td[data-column]')),
    });
    this.element = h(
      'div',
      {class: 'grid'},
      h(
        'div',
        {class: 'tools'},
        changes && h('button', {class: 'main', onclick: () => this.after(insert_row(database, table))}, 'New row'),
        changes && h('button', {class: 'import', onclick: on_import}, 'Import'),
        h('button', {class: 'export', onclick: () => this.export_rows()}, 'Export'),
        this.remove,
        target('in', database),
        this.refresh,
        h('div', {class: 'pager'}, this.range, this.back, this.next),
      ),
      this.error,
      h(
        'div',
        {class: 'scroll rows'},
        h('table', {role: 'grid', 'aria-label': `Rows of ${table.name}`}, h('thead', {}, this.head, this.filter_row(changes)), this.body),
      ),
      h(
        'p',
        {class: 'soft hint'},
        changes ? 'Double click a value, or press Enter on it, to change it. ' : fixed,
        'Filters: a part of a text, = 5, > 5, != x, null, !null.',
      ),
    );
    this.show_head(changes);
  }

  filter_row(changes) {
    let waiting;
    return h(
      'tr',
      {class: 'filters'},
      changes && h('td'),
      this.table.columns.map((column, i) =>
        h(
          'td',
          {},
          h('input', {
            type: 'search',
            placeholder: 'filter',
            'aria-label': `Filter ${column.name}`,
            spellcheck: 'false',
            autocomplete: 'off',
            oninput: (event) => {
              this.filters[i] = event.target.value.trim();
              clearTimeout(waiting);
              waiting = setTimeout(() => this.turn(-this.page), 250);
            },
          }),
        ),
      ),
    );
  }

  show_head(changes) {
    this.head.replaceChildren(
      ...(changes
        ? [
            h(
              'th',
              {class: 'choice'},
              h('input', {
                type: 'checkbox',
                'aria-label': 'Choose all rows of this page',
                onchange: (event) => this.choose_all(event.target.checked),
              }),
            ),
          ]
        : []),
      ...this.table.columns.map((column, i) => {
        const sorted = this.sort?.column === i;
        const order = !sorted ? 'none' : this.sort.down ? 'descending' : 'ascending';
        const number = /int|real|num|dec|floa|doub/i.test(column.type);
        return h(
          'th',
          {scope: 'col', class: number && 'number', 'aria-sort': order},
          h(
            'button',
            {
              title: `${column.type || 'any type'}; click to sort`,
              onclick: () => {
                this.sort = !sorted ? {column: i, down: false} : this.sort.down ? null : {column: i, down: true};
                this.show_head(changes);
                this.head.querySelectorAll('th button')[i].focus();
                this.turn(-this.page);
              },
            },
            column.name,
            column.key > 0 && h('span', {class: 'key', title: 'primary key'}, 'key'),
          ),
        );
      }),
    );
  }

  // The rows that pass the filters, and their order.
  selection() {
    const {table} = this;
    const wanted = this.filters.map((input, i) => input && condition(table.columns[i], input)).filter(Boolean);
    const from = sql`FROM ${name(table.name)}${wanted.length > 0 ? sql` WHERE ${join(wanted, ' AND ')}` : ''}`;
    const sorted = this.sort ? [name(table.columns[this.sort.column].name) + (this.sort.down ? ' DESC' : '')] : [];
    const order = sorted.length + table.key.length > 0 ? ` ORDER BY ${[...sorted, ...table.key].join(', ')}` : '';
    return {from, order};
  }

  async load() {
    const {table} = this;
    const asked = (this.asked = {});
    const {from, order} = this.selection();
    const page = ` LIMIT ${PAGE} OFFSET ${this.page * PAGE}`;
    const columns = [...table.key, ...table.columns.map((column) => excerpt_sql(name(column.name)))].join(', ');
    this.element.setAttribute('aria-busy', 'true');
    try {
      const [rows, [[total]]] = await read_exactly(
        this.database,
        table.key.length !== 1
          ? sql`SELECT ${columns} ${from}${order}${page}`
          : // To sort only the keys takes a third of the time.
            sql`SELECT ${columns} FROM ${name(table.name)} WHERE ${table.key[0]} IN (SELECT ${table.key[0]} ${from}${order}${page})${order}`,
        sql`SELECT count(*) FROM (SELECT 1 ${from} LIMIT ${String(COUNTED + 1)})`,
      );
      if (asked !== this.asked) return; // somebody has typed on
      this.error.hidden = true;
      this.show(rows, Number(total));
    } catch (failure) {
      if (asked !== this.asked) return;
      this.error.textContent = failure.message;
      this.error.hidden = false;
    }
    this.element.removeAttribute('aria-busy');
    this.refresh.classList.remove('news');
  }

  show(rows, total) {
    const keys = this.table.key.length;
    this.keys = rows.map((row) => row.slice(0, keys).map(value_of));
    this.chosen.clear();
    this.show_chosen();
    const first = this.page * PAGE;
    say(
      this.range,
      total === 0
        ? 'no rows'
        : `${count(first + 1)}–${count(first + rows.length)} of ${total > COUNTED ? 'more than ' + count(COUNTED) : count(total)}`,
    );
    this.back.disabled = this.page === 0;
    this.next.disabled = rows.length < PAGE || first + rows.length === total;
    this.body.replaceChildren(
      ...rows.map((row, r) =>
        h(
          'tr',
          {},
          this.changes &&
            h(
              'td',
              {class: 'choice'},
              h('input', {
                type: 'checkbox',
                'aria-label': `Choose row ${this.keys[r].map((value) => value.text).join(', ')}`,
                onchange: (event) => {
                  if (event.target.checked) this.chosen.add(r);
                  else this.chosen.delete(r);
                  this.show_chosen();
                },
              }),
            ),
          row.slice(keys).map((packed, c) => excerpt_cell(packed, {'data-row': r, 'data-column': c, tabindex: r + c === 0 ? 0 : -1})),
        ),
      ),
    );
    if (rows.length === 0) {
      const empty = this.filters.some(Boolean) ? 'No row passes the filters.' : 'This table has no rows yet.';
      this.body.append(h('tr', {}, h('td', {class: 'empty', colspan: this.table.columns.length + 1}, empty)));
    }
  }

  choose_all(on) {
    this.body.querySelectorAll('.choice input').forEach((box, r) => {
      box.checked = on;
      if (on) this.chosen.add(r);
    });
    if (!on) this.chosen.clear();
    this.show_chosen();
  }

  show_chosen() {
    this.remove.hidden = this.chosen.size === 0;
    say(this.remove, `Delete ${this.chosen.size}`);
    const all = this.head.querySelector('.choice input');
    if (all) all.checked = this.chosen.size > 0 && this.chosen.size === this.keys.length;
  }

  export_rows() {
    const {from, order} = this.selection();
    return export_table(this.database, this.table.name, sql`SELECT * ${from}${order}`);
  }

  turn(pages) {
    this.page += pages;
    return this.load();
  }

  remove_chosen() {
    const keys = [...this.chosen].map((i) => this.keys[i]);
    return this.after(delete_rows(this.database, this.table, keys));
  }

  async after(dialog) {
    if (await dialog) await this.load();
  }

  async edit(cell) {
    if (!cell || !this.changes) return;
    const {row, column} = cell.dataset;
    const what = this.table.columns[column];
    if (what.generated) return this.fail(`${what.name} is computed from other columns.`);
    const asked = (this.editing = {});
    const wanted = () => asked === this.editing && this.element.isConnected && !document.querySelector('dialog');
    try {
      await this.after(edit_cell(this.database, this.table, what, this.keys[row], wanted));
    } catch (failure) {
      this.fail(failure.message);
    }
    if (asked === this.editing) this.focus(row, column);
  }

  fail(message) {
    this.error.textContent = message;
    this.error.hidden = false;
  }

  focus(row, column) {
    const cell = this.body.querySelector(`td[data-row="${row}"][data-column="${column}"]`);
    if (!cell) return;
    this.body.querySelectorAll('td[tabindex="0"]').forEach((other) => {
      other.tabIndex = -1;
    });
    cell.tabIndex = 0;
    cell.focus();
  }

  key(event) {
    const cell = event.target.closest('td[data-column]');
    const step = {ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1]}[event.key];
    if (!cell || (!step && event.key !== 'Enter' && event.key !== 'F2')) return;
    event.preventDefault();
    if (step) this.focus(Number(cell.dataset.row) + step[0], Number(cell.dataset.column) + step[1]);
    else this.edit(cell);
  }
}
