// Rows as a file for other programs, or the whole database as SQLite has it.
import {ask, read} from './api.js';
import {form} from './dialogs.js';
import {h, target} from './dom.js';
import {sql} from './sql.js';
import {may} from './state.js';
import {decoded, encoded, jsonOf, literal, name, typed} from './values.js';

export function save(content, filename) {
  const address = URL.createObjectURL(content);
  h('a', {href: address, download: filename}).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}

// An empty field is NULL, "" is an empty text; bytes are x'00ff'. A text that looks like something else is in quotes.
function csv_of(value) {
  if (value.type === 'null') return '';
  if (value.type !== 'text') return literal(value);
  const ambiguous = typed(value.text).type !== 'text' || /^$|^\s|\s$|^x'|[",;\t\r\n]/.test(value.text);
  return ambiguous ? `"${value.text.replaceAll('"', '""')}"` : value.text;
}
const csv_line = (values) => values.map(csv_of).join(',') + '\r\n';

function json_line(columns, values) {
  const each = (value, i) => `${JSON.stringify(columns[i])}:${value.type === 'blob' ? JSON.stringify({$hex: value.text}) : jsonOf(value)}`;
  return `{${values.map(each).join(',')}}`;
}

const FORMATS = {
  csv: {
    title: 'CSV: these rows',
    type: 'text/csv',
    write: (columns, rows) => [csv_line(columns.map((column) => ({type: 'text', text: column}))), ...rows.map(csv_line)],
  },
  json: {
    title: 'JSON: these rows',
    type: 'application/json',
    write: (columns, rows) => ['[', rows.map((row) => json_line(columns, row)).join(',\n'), ']\n'],
  },
  db: {title: 'SQLite: the whole database'},
};

// `rest`: the end of the SELECT that chooses and sorts the rows.
async function write(database, table, rest, format) {
  if (format === 'db') {
    const query = new URLSearchParams({db: database});
    return save(await ask(`db/backup?${query}`, {file: true, timeout: 600_000}), database);
  }
  const columns = table.columns.map((column) => column.name);
  const [rows] = await read(database, sql`SELECT ${columns.map((column) => encoded(name(column), true)).join(', ')} ${rest}`);
  const {type, write: lines} = FORMATS[format];
  const values = rows.map((row) => row.map((value) => decoded(value, true)));
  save(new Blob(lines(columns, values), {type}), `${table.name}.${format}`);
}

export function export_rows(database, table, rest) {
  const format = h(
    'select',
    {id: 'format'},
    Object.entries(FORMATS)
      .filter(([value]) => value !== 'db' || may('backup'))
      .map(([value, {title}]) => h('option', {value}, title)),
  );
  return form({
    title: `Export ${table.name}`,
    action: 'Save',
    target: target('from', database),
    body: [
      h('div', {class: 'field'}, h('label', {for: 'format'}, 'Format'), format),
      h('p', {class: 'soft'}, 'These rows: all that pass the filters, in the order that you see.'),
    ],
    answer: () => write(database, table, rest, format.value),
  });
}
