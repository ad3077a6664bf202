// Changes of rows: each is shown as SQL before it runs, in one transaction, with foreign keys checked.
import {read, run} from './api.js';
import {form} from './dialogs.js';
import {h, plural, say, target} from './dom.js';
import {join, sql} from './sql.js';
import {NULL, decoded, encoded, name, text, trouble, typed} from './values.js';

const EDIT_MAX = 64 << 10; // bytes of a blob that a person edits as text

const TYPES = {text: 'Text', integer: 'Integer', real: 'Number', null: 'NULL', blob: 'Bytes (hexadecimal)'};

const row_is = (table, key) =>
  join(
    table.key.map((part, i) => sql`${part} = ${key[i]}`),
    ' AND ',
  );
const key_text = (key) => key.map((value) => value.text).join(', ');

// The number of rows that it has changed.
export async function change(database, statement) {
  const [result] = await run('request', database, [statement], {transaction: '', foreign_keys: ''});
  if (result.error) throw new Error(result.error);
  return result.rows_affected || 0;
}

export const preview = () => h('pre', {class: 'code', tabindex: 0, role: 'group', 'aria-label': 'The SQL that will run'});

// Changes one value, unless somebody else has changed it since it was read. `still_wanted()`: false if the user has moved on while it was read.
export async function edit_cell(database, table, column, key, still_wanted) {
  const field = name(column.name);
  const [rows] = await read(database, sql`SELECT ${encoded(field, true)} FROM ${name(table.name)} WHERE ${row_is(table, key)}`);
  if (!still_wanted()) return null;
  if (rows.length === 0) throw new Error('This row is not there any more.');
  const old = decoded(rows[0][0], true);
  if (old.size > EDIT_MAX) throw new Error(`This value has ${old.size} bytes: too many to edit here.`);

  const shown = preview();
  const lines = Math.max(old.text.split('\n').length, Math.ceil(old.text.length / 60));
  const input = h(
    'textarea',
    {
      id: 'value',
      rows: Math.min(12, Math.max(2, lines)),
      spellcheck: 'false',
      autofocus: true,
      onkeydown: (event) => {
        if (event.key !== 'Enter' || event.shiftKey) return;
        event.preventDefault();
        input.form.requestSubmit();
      },
    },
    old.text,
  );
  const type = h(
    'select',
    {id: 'type'},
    Object.entries(TYPES).map(([value, title]) => h('option', {value, selected: value === old.type}, title)),
  );
  const wanted = () => (type.value === 'null' ? NULL : {type: type.value, text: type.value === 'text' ? input.value : input.value.trim()});
  const statement = () => sql`UPDATE ${name(table.name)} SET ${field} = ${wanted()}\nWHERE ${row_is(table, key)} AND ${field} IS ${old}`;
  const show = () => {
    input.disabled = type.value === 'null';
    say(shown, statement().preview);
  };
  // Who types a number over a number need not choose a type.
  let guess = ['integer', 'real'].includes(old.type);
  input.addEventListener('input', () => {
    if (guess && input.value.trim() !== '') type.value = typed(input.value.trim()).type;
    show();
  });
  type.addEventListener('change', () => {
    guess = false;
    show();
    input.focus();
  });
  show();
  return form({
    title: `${column.name} of row ${key_text(key)}`,
    action: 'Save',
    target: target('in', database),
    body: [
      h(
        'div',
        {class: 'field'},
        h('label', {for: 'value'}, 'Value'),
        input,
        h('small', {}, 'Enter saves, Shift and Enter begin a new line.'),
      ),
      h('div', {class: 'field'}, h('label', {for: 'type'}, 'Type'), type),
      shown,
    ],
    async answer() {
      const wrong =
        type.value === 'blob' && !/^([0-9a-f]{2})*$/i.test(input.value.trim())
          ? 'Bytes are pairs of hexadecimal digits.'
          : trouble(type.value, input.value.trim());
      if (wrong) throw new Error(wrong);
      if ((await change(database, statement())) === 0)
        throw new Error('Nothing was changed: somebody else has changed this value, or the row is gone. Close this and look again.');
      return true;
    },
  });
}

// What was typed into a field of a new row; undefined: the column gets its default.
function entered(input) {
  if (input === '') return undefined;
  if (input.toUpperCase() === 'NULL') return NULL;
  return /^'.*'$/s.test(input) ? text(input.slice(1, -1).replaceAll("''", "'")) : typed(input);
}

export function insert_row(database, table) {
  const shown = preview();
  const fields = table.columns
    .filter((column) => !column.generated)
    .map((column, i) => {
      const automatic = column.key === 1 && /^integer$/i.test(column.type) && table.key.length === 1;
      const hint = automatic ? 'next number' : (column.standard ?? (column.required ? 'required' : 'NULL'));
      const input = h('input', {id: `field-${i}`, placeholder: hint, autocomplete: 'off', spellcheck: 'false', oninput: () => show()});
      return {
        column,
        input,
        row: h('div', {class: 'field'}, h('label', {for: `field-${i}`}, column.name, ' ', h('small', {}, column.type)), input),
      };
    });
  const statement = () => {
    const given = fields.map(({column, input}) => [name(column.name), entered(input.value)]).filter(([, value]) => value);
    if (given.length === 0) return sql`INSERT INTO ${name(table.name)} DEFAULT VALUES`;
    return sql`INSERT INTO ${name(table.name)}(${given.map(([column]) => column).join(', ')})\nVALUES (${join(
      given.map(([, value]) => sql`${value}`),
      ', ',
    )})`;
  };
  const show = () => say(shown, statement().preview);
  show();
  return form({
    title: `New row in ${table.name}`,
    action: 'Insert',
    target: target('into', database),
    body: [
      h(
        'div',
        {class: 'fields'},
        fields.map(({row}) => row),
      ),
      h('p', {class: 'soft'}, "An empty field gets the default. Write '' for an empty text, '12' for a text of digits."),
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
    body: [h('pre', {class: 'code', tabindex: 0, role: 'group', 'aria-label': 'The SQL that will run'}, statement.preview)],
    answer: () => change(database, statement).then(() => true),
  });
}
