// Changes of rows: each is shown as SQL before it runs, in one transaction, with foreign keys checked.
import {read_exactly, run} from './api.js';
import {field, form} from './dialogs.js';
import {h, plural, say, target} from './dom.js';
import {join, sql} from './sql.js';
import {KINDS, guessed, number_in, parsed, spelled} from './typing.js';
import {literal, name, value_of} from './values.js';

const EDIT_MAX = 64 << 10; // bytes of a blob that a person edits as text

const row_is = (table, key) =>
  join(
    table.key.map((part, i) => sql`${part} = ${key[i]}`),
    ' AND ',
  );
const key_text = (key) => key.map((value) => value.text).join(', ');

// The number of rows that it has changed.
async function change(database, statement) {
  const [result] = await run('request', database, [statement], {transaction: '', foreign_keys: ''});
  if (result.error) throw new Error(result.error);
  return Number(result.rows_affected ?? 0);
}

const preview = (text) => h('pre', {class: 'code', tabindex: 0, role: 'group', 'aria-label': 'The SQL that will run'}, text);

// `statement()` throws while the form is not filled in rightly.
function show_sql(element, statement) {
  try {
    say(element, statement().preview);
  } catch (failure) {
    say(element, `-- ${failure.message}`);
  }
}

const kind_options = (chosen) => Object.entries(KINDS).map(([value, title]) => h('option', {value, selected: value === chosen}, title));

function value_area(content) {
  const lines = Math.max(content.split('\n').length, Math.ceil(content.length / 60));
  const onkeydown = (event) => {
    if (event.key !== 'Enter' || event.shiftKey) return;
    event.preventDefault();
    event.target.form.requestSubmit();
  };
  return h('textarea', {id: 'value', rows: Math.min(12, Math.max(2, lines)), spellcheck: 'false', autofocus: true, onkeydown}, content);
}

// Changes one value, unless somebody else has changed it since it was read. `still_wanted()`: false if the user has moved on while it was read.
export async function edit_cell(database, table, column, key, still_wanted) {
  const it = name(column.name);
  const [rows] = await read_exactly(database, sql`SELECT ${it} FROM ${name(table.name)} WHERE ${row_is(table, key)}`);
  if (!still_wanted()) return null;
  if (rows.length === 0) throw new Error('This row is not there any more.');
  const [[packed]] = rows;
  if (packed instanceof Uint8Array && packed.length > EDIT_MAX) throw new Error(`This value has ${packed.length} bytes: too many to edit here.`);

  const old = value_of(packed);
  const before = spelled(old);
  const shown = preview();
  const input = value_area(before.input);
  const kind = h('select', {id: 'type'}, kind_options(before.kind));
  const escapes = h('small', {}, 'Escapes: \\r, \\0, a byte such as \\xff, and \\\\ for a backslash.');
  const wanted = () => parsed(kind.value, input.value);
  const is_old = sql`${it} IS ${old}${old.type === 'text' && /collate/i.test(table.made) ? ' COLLATE BINARY' : ''}`;
  const statement = () => sql`UPDATE ${name(table.name)} SET ${it} = ${wanted()}\nWHERE ${row_is(table, key)} AND ${is_old}`;
  const show = () => {
    input.disabled = kind.value === 'null';
    escapes.hidden = kind.value !== 'escaped';
    show_sql(shown, statement);
  };
  // Who types over a number need not choose a type.
  let guess = ['integer', 'real'].includes(old.type);
  input.addEventListener('input', () => {
    const word = input.value.trim();
    if (guess && word !== '') kind.value = /^[-+]?\d+$/.test(word) ? 'integer' : (number_in(word)?.type ?? 'text');
    show();
  });
  kind.addEventListener('change', () => {
    guess = false;
    show();
    input.focus();
  });
  show();
  return form({
    title: `${column.name} of row ${key_text(key)}`,
    action: 'Save',
    target: target('in', database),
    body: [field('Value', input, h('small', {}, 'Enter saves, Shift and Enter begin a new line.'), escapes), field('Type', kind), shown],
    async answer() {
      if (literal(wanted()) === literal(old)) return true; // no trigger runs for it
      if ((await change(database, statement())) === 0)
        throw new Error('Nothing was changed: somebody else has changed this value, or the row is gone. Close this and look again.');
      return true;
    },
  });
}

// One column of a new row.
class Entry {
  constructor(table, column, i) {
    const numbered = column.key === 1 && /^integer$/i.test(column.type) && table.key.length === 1;
    this.hint = numbered ? 'next number' : (column.standard ?? (column.required ? 'required' : 'NULL'));
    this.column = column;
    this.input = h('input', {id: `field-${i}`, autocomplete: 'off', spellcheck: 'false'});
    this.automatic = h('option', {value: ''});
    this.kind = h('select', {id: `type-${i}`, 'aria-label': `Type of ${column.name}`}, this.automatic, kind_options());
    this.element = field([column.name, ' ', h('small', {}, column.type)], this.input, this.kind);
    this.element.classList.add('entry');
  }

  // "": the column gets its default.
  guess() {
    return this.input.value && guessed(this.column, this.input.value);
  }

  update() {
    say(this.automatic, this.guess() ? `${KINDS[this.guess()]} (auto)` : 'Default');
    this.input.disabled = this.kind.value === 'null';
    this.input.placeholder = this.kind.value ? '' : this.hint;
  }

  value() {
    const kind = this.kind.value || this.guess();
    try {
      return kind && parsed(kind, this.input.value);
    } catch (failure) {
      throw new Error(`${this.column.name}: ${failure.message}`);
    }
  }
}

export function insert_row(database, table) {
  const shown = preview();
  const entries = table.columns.filter((column) => !column.generated).map((column, i) => new Entry(table, column, i));
  const statement = () => {
    const given = entries.map((entry) => [name(entry.column.name), entry.value()]).filter(([, value]) => value);
    if (given.length === 0) return sql`INSERT INTO ${name(table.name)} DEFAULT VALUES`;
    return sql`INSERT INTO ${name(table.name)}(${given.map(([column]) => column).join(', ')})\nVALUES (${join(
      given.map(([, value]) => sql`${value}`),
      ', ',
    )})`;
  };
  const show = () => {
    entries.forEach((entry) => entry.update());
    show_sql(shown, statement);
  };
  show();
  return form({
    title: `New row in ${table.name}`,
    action: 'Insert',
    target: target('into', database),
    body: [
      h(
        'div',
        {class: 'fields', oninput: show, onchange: show},
        entries.map((entry) => entry.element),
      ),
      h('p', {class: 'soft'}, 'An empty field gets the default. For an empty text or NULL, choose that type.'),
      shown,
    ],
    answer: () => change(database, statement()).then(() => true),
  });
}

export function delete_rows(database, table, keys) {
  const where =
    table.key.length === 1
      ? sql`${table.key[0]} IN (${join(
          keys.map(([value]) => sql`${value}`),
          ', ',
        )})`
      : join(
          keys.map((key) => sql`(${row_is(table, key)})`),
          ' OR ',
        );
  const statement = sql`DELETE FROM ${name(table.name)}\nWHERE ${where}`;
  return form({
    title: `Delete ${plural(keys.length, 'row')} of ${table.name}?`,
    action: 'Delete',
    target: target('from', database),
    grave: true,
    body: [preview(statement.preview)],
    answer: () => change(database, statement).then(() => true),
  });
}
