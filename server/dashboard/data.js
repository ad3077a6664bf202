// The view "Data": databases, their tables, and the rows or the structure of one of them. Its address is #/data/<database>/<table>/<part>.
import {DatabaseChoice} from './database_choice.js';
import {form} from './dialogs.js';
import {h, plural} from './dom.js';
import {Grid} from './grid.js';
import {import_file} from './import_file.js';
import {lists_all_databases, may, state} from './state.js';
import {structure_of, tables_of} from './table.js';

const link = (...parts) => '#/data/' + parts.map(encodeURIComponent).join('/');

function list(title, headings, rows, none) {
  return h(
    'section',
    {class: 'card'},
    h('h2', {}, title),
    rows.length === 0
      ? h('p', {class: 'soft'}, none)
      : h(
          'div',
          {class: 'scroll'},
          h(
            'table',
            {class: 'plain'},
            h(
              'thead',
              {},
              h(
                'tr',
                {},
                headings.map((each) => h('th', {scope: 'col'}, each)),
              ),
            ),
            h(
              'tbody',
              {},
              rows.map((cells) =>
                h(
                  'tr',
                  {},
                  cells.map((cell) => h('td', {}, cell)),
                ),
              ),
            ),
          ),
        ),
  );
}

function structure(table) {
  const origin = {pk: 'primary key', u: 'UNIQUE', c: 'CREATE INDEX'};
  return h(
    'div',
    {class: 'structure'},
    list(
      'Columns',
      ['Name', 'Type', 'Default', 'Rules'],
      table.columns.map((column) => [
        h('strong', {}, column.name),
        column.type || 'any',
        column.standard ?? '–',
        [column.key > 0 && 'primary key', column.required > 0 && 'not null', column.generated && 'generated'].filter(Boolean).join(', '),
      ]),
    ),
    list(
      'Indexes',
      ['Name', 'On', 'From', 'Kind'],
      table.indexes.map((index) => [
        index.name,
        index.on,
        origin[index.origin],
        [index.unique > 0 && 'unique', index.partial > 0 && 'partial'].filter(Boolean).join(', '),
      ]),
      'No index besides the table itself.',
    ),
    list(
      'Foreign keys',
      ['Column', 'Refers to', 'When that is deleted'],
      table.foreign.map(({from, to, on, gone}) => [from, `${to} (${on})`, gone.toLowerCase()]),
      'This table refers to no other.',
    ),
    h('section', {class: 'card'}, h('h2', {}, 'SQL'), h('pre', {class: 'code', tabindex: 0}, table.made)),
  );
}

function nothing(title, text, more) {
  return h(
    'div',
    {class: 'nothing'},
    h('h1', {}, title),
    h('p', {}, text),
    h('a', {class: 'button main', href: '#/sql'}, 'Open the SQL console'),
    more,
  );
}

export class DataView {
  constructor() {
    this.database = new DatabaseChoice({id: 'database'}, (name) => {
      location.hash = link(name);
    });
    this.tables = h('nav', {'aria-label': 'Tables'});
    this.count = h('p', {class: 'soft'});
    this.aside = h('aside', {}, h('label', {for: 'database'}, 'Database'), this.database.element, this.tables, this.count);
    this.main = h('div', {class: 'content'});
    this.report = h('div', {class: 'report', role: 'status'});
    this.element = h('div', {class: 'data'});
  }

  // What the address leaves open is chosen once, and written into the address. What it names is never replaced by something else.
  async open(named = '', table = '', part = 'rows') {
    const [first = ''] = state.databases;
    const database = named || this.database.name || first;
    const asked = (this.asked = {});
    this.address = location.hash;
    this.grid = null;
    this.names = []; // of the tables that take rows
    this.report.replaceChildren(...(this.news ?? []));
    this.news = null;
    this.exists = state.databases.has(database);
    this.settle(database, table, part);
    this.is_known = lists_all_databases();
    const unknown = (title) => nothing(title, 'This node is not ready, and may still lack databases. The view Cluster says why.');
    if (!database && !this.is_known) return this.element.replaceChildren(unknown('The databases are not known yet'));
    if (!database) return this.element.replaceChildren(nothing('No database yet', 'The first write makes one.', this.import_button('')));
    this.show_database(database);
    if (!this.exists && !this.is_known) return this.main.replaceChildren(unknown(`${database} is not on this node yet`));
    if (!this.exists) return this.main.replaceChildren(nothing(`There is no database ${database}`, 'It was dropped, or is not created yet.'));
    // The buttons of the last table go at once: they would act on what the address no longer names.
    this.main.replaceChildren(h('p', {class: 'soft'}, 'Loading…'));
    try {
      const tables = await tables_of(database);
      if (asked !== this.asked) return; // another one was opened meanwhile
      const chosen = table || tables[0]?.name || '';
      this.settle(database, chosen, part);
      this.show_tables(database, tables, chosen);
      const {content, grid = null} = chosen
        ? await this.content(database, chosen, part)
        : {content: [nothing(`${database} has no tables`, 'CREATE TABLE makes the first.')]};
      if (asked !== this.asked) return;
      this.grid = grid;
      this.applied = null;
      this.main.replaceChildren(this.report, ...content);
    } catch (failure) {
      if (asked === this.asked) this.main.replaceChildren(h('p', {class: 'error', role: 'alert'}, failure.message));
    }
  }

  close() {
    this.asked = null;
  }

  // A reload shows the same.
  settle(database, table, part) {
    this.place = [database, table, part];
    if (!database || this.is_left()) return;
    history.replaceState(null, '', link(...this.place.slice(0, !table ? 1 : part === 'rows' ? 2 : 3)));
    this.address = location.hash;
  }

  // The user has changed the address, and the event that says so is still to come.
  is_left() {
    return location.hash !== this.address;
  }

  // Shows what was imported, and a report on it. `table`: the one to offer first.
  async import(database, table) {
    const {asked, grid} = this;
    this.report.replaceChildren();
    const done = await import_file(database, this.names, table);
    if (!done) return;
    if (done.left && !(await form({title: 'The import has finished', action: 'Show it', body: done.report}))) return;
    if (grid && asked === this.asked && done.database === database && done.table === grid.table.name) {
      await grid.load(); // with its filters
      return this.report.replaceChildren(...done.report);
    }
    const place = [done.database, done.table].filter(Boolean);
    this.news = done.report;
    if (location.hash === link(...place)) this.open(...place);
    else location.hash = link(...place);
  }

  import_button(database) {
    return (may('load') || may('execute')) && h('button', {class: 'small', onclick: () => this.import(database, '')}, 'Import a file');
  }

  show_database(database) {
    if (this.listed !== database || !this.exists) {
      this.tables.replaceChildren();
      this.count.replaceChildren();
    }
    this.database.choose(database);
    this.aside.querySelector('button')?.remove();
    this.aside.append(this.import_button(this.exists ? database : '') || '');
    if (this.element.firstChild !== this.aside) this.element.replaceChildren(this.aside, this.main);
  }

  show_tables(database, tables, chosen) {
    this.listed = database;
    this.names = tables.filter(({type}) => type !== 'view').map(({name}) => name);
    this.tables.replaceChildren(
      ...tables.map(({name, type}) =>
        h('a', {href: link(database, name), title: name, 'aria-current': name === chosen && 'page'}, name, type === 'view' && h('small', {}, 'view')),
      ),
    );
    this.count.replaceChildren(plural(tables.length, 'table'));
    this.tables.querySelector('[aria-current]')?.scrollIntoView({block: 'nearest', inline: 'center'});
  }

  async content(database, name, part) {
    const table = await structure_of(database, name);
    const tab = (to, title) => h('a', {href: link(database, name, to), 'aria-current': part === to && 'page'}, title);
    const head = h(
      'div',
      {class: 'heading'},
      h('h1', {}, name),
      h('nav', {class: 'tabs', 'aria-label': 'Parts'}, tab('rows', 'Rows'), tab('structure', 'Structure')),
    );
    if (part === 'structure') return {content: [head, structure(table)]};
    const grid = new Grid(database, table, () => this.import(database, name));
    await grid.load();
    return {content: [head, grid.element], grid};
  }

  update() {
    if (this.is_left()) return;
    const [database] = this.place;
    if (database ? this.exists !== state.databases.has(database) : state.databases.size > 0) return void this.open(...this.place);
    if (!this.exists && this.is_known !== lists_all_databases()) return void this.open(...this.place);
    if (database) this.database.update();
    // Somebody has written to this database: the button to load it again gets a mark.
    const applied = state.status?.databases.find(({name}) => name === database)?.applied_index;
    if (this.grid && this.applied !== null && applied > this.applied) this.grid.refresh.classList.add('news');
    this.applied = applied ?? null;
  }
}
