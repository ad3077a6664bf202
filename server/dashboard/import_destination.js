// Where an import goes. Rows go into a table; SQL and SQLite files go into a database.
import {field} from './dialogs.js';
import {h, plural, target} from './dom.js';
import {state} from './state.js';

const entry = (id) => h('input', {id, autocomplete: 'off', spellcheck: 'false'});

export class Destination {
  // `database`: the one that is shown, "" if there is none; `tables`: its tables; `table`: the one to begin with, "" for a new one.
  constructor(database, tables, table) {
    this.shown = database;
    this.rows = true;
    this.into = h('select', {id: 'into'}, h('option', {value: ''}, 'a new database'), database && h('option', {value: database}, database));
    this.new_database = entry('name');
    this.table = h(
      'select',
      {id: 'table'},
      h('option', {value: ''}, 'a new table'),
      tables.map((name) => h('option', {value: name, selected: name === table}, name)),
    );
    this.new_table = entry('table-name');
    this.replace = h('input', {id: 'replace', type: 'checkbox'});
    this.parts = h('div', {class: 'choices', role: 'group', 'aria-label': 'Tables to import'});
    this.target = h('span');
    this.element = h(
      'div',
      {class: 'pairs', oninput: () => this.update()},
      field('Into', this.into),
      field('Name of the new database', this.new_database),
      field('Into', this.table),
      field('Name of the new table', this.new_table),
      h('label', {class: 'flag'}, this.replace, ' Delete its rows first'),
      this.parts,
    );
    this.update();
  }

  name_after(file) {
    const stem = file.name.replace(/(?<=.)\.gz$/i, '').replace(/(?<=.)\.\w+$/, '');
    this.new_database.value = stem.replace(/[^\w.-]+/g, '_') + '.db';
    this.new_table.value = stem.replace(/[^\p{L}\p{N}_]+/gu, '_');
    this.update();
  }

  // `tables`: those of a SQLite file, to choose from.
  show(rows, tables = []) {
    this.rows = rows;
    this.parts.replaceChildren(
      ...tables.map(({name, rows: number}) =>
        h('label', {}, h('input', {type: 'checkbox', value: name, checked: true}), ` ${name} `, h('small', {}, plural(number, 'row'))),
      ),
    );
    this.update();
  }

  update() {
    const {database, is_new_database, is_new_table} = this.chosen();
    const visible = (control, on) => control.parentElement.toggleAttribute('hidden', !on);
    visible(this.into, !this.rows);
    visible(this.new_database, is_new_database);
    visible(this.table, this.rows && !is_new_database);
    visible(this.new_table, this.rows && is_new_table);
    visible(this.replace, this.rows && !is_new_table);
    this.parts.hidden = is_new_database || this.parts.children.length === 0;
    this.target.replaceChildren(database ? target('into', database) : '');
  }

  chosen(rows = this.rows) {
    const known = rows ? this.shown : this.into.value;
    return {
      database: known || this.new_database.value,
      is_new_database: !known,
      table: this.table.value || this.new_table.value,
      is_new_table: !this.table.value,
      replace: this.replace.checked && this.table.value !== '',
      parts: [...this.parts.querySelectorAll('input:checked')].map((box) => box.value),
    };
  }

  // Throws if the node would write somewhere else than the user means. `found`: its preview.
  check(found) {
    const {database, is_new_database, table, is_new_table} = this.chosen();
    if (!database) throw new Error('Give the new database a name.');
    if (is_new_database && state.databases.has(database)) throw new Error(`There is a database ${database} already. Give the new one another name.`);
    if (this.rows && is_new_table && !found.created)
      throw new Error(`There is a table ${table} already. Choose it under "Into", or give the new one another name.`);
    if (this.rows && !is_new_table && found.created) throw new Error(`The table ${table} is not there any more. Choose "a new table" under "Into".`);
  }
}
