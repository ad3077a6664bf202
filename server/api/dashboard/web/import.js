// Rows from a file: CSV with the names of the columns in its first line, or JSON as a list of objects. All of them or none, in one statement.
import {parse} from './api.js';
import {form} from './dialogs.js';
import {bytes, h, plural, say, target} from './dom.js';
import {is_sqlite} from './import_file.js';
import {change, preview} from './rows.js';
import {join, sql} from './sql.js';
import {NULL, jsonOf, name, text, typed} from './values.js';

const SIZE_MAX = 16 << 20; // bytes of a file
const NO_BYTES = 'This file has a blob, which cannot be imported from CSV or JSON. Export as SQLite, and take "Import a SQLite file".';

// Rows of {text, quoted}. The separator is the one that the first line has most of.
function cells_of(csv) {
  const [first] = csv.split('\n', 1);
  const [separator] = [',', ';', '\t'].sort((a, b) => first.split(b).length - first.split(a).length);
  const cell = new RegExp(`(?:"((?:[^"]|"")*)"|([^${separator}\r\n]*))(${separator}|\r?\n|\r|$)`, 'y');
  const rows = [];
  for (let row = []; cell.lastIndex < csv.length;) {
    const at = cell.lastIndex;
    const match = cell.exec(csv);
    if (!match) throw new Error(`Line ${csv.slice(0, at).split('\n').length} has a quote that does not end, or text behind one.`);
    const [, quoted, plain, end] = match;
    row.push({text: quoted === undefined ? plain : quoted.replaceAll('""', '"'), quoted: quoted !== undefined});
    if (end === separator && cell.lastIndex < csv.length) continue;
    if (end === separator) row.push({text: '', quoted: false});
    if (row.length > 1 || row[0].text !== '' || row[0].quoted || rows[0]?.length === 1) rows.push(row); // in one column, an empty line is NULL
    row = [];
  }
  return rows;
}

const SHOWN = 3; // rows in the preview
const json_of = (rows) => `[${rows.map((row) => `[${row.map(jsonOf).join(',')}]`).join(',')}]`;

// {columns: [name], paths: [where each stands in a row], count, json: all rows, start: the first of them}
function from_csv(content, types) {
  const [head, ...rows] = cells_of(content);
  const columns = (head || []).map((cell) => cell.text.trim());
  const value = (cell, i) => {
    if (cell.text === '' && !cell.quoted) return NULL;
    if (!cell.quoted && /^x'[0-9a-f]*'$/i.test(cell.text)) throw new Error(NO_BYTES);
    const converts = !/^$|blob|^any$/i.test(types.get(columns[i].toLowerCase()) || ''); // the column makes numbers of texts by itself
    return converts || cell.quoted ? text(cell.text) : typed(cell.text);
  };
  const odd = rows.findIndex((row) => row.length !== columns.length);
  if (odd >= 0) throw new Error(`Row ${odd + 1} has ${plural(rows[odd].length, 'value')}, and the first line names ${columns.length}.`);
  const values = rows.map((row) => row.map(value));
  return {columns, paths: columns.map((_, i) => `$[${i}]`), count: rows.length, json: json_of(values), start: json_of(values.slice(0, SHOWN))};
}

function from_json(content) {
  const list = parse(content);
  if (!Array.isArray(list) || list.some((each) => each === null || typeof each !== 'object' || Array.isArray(each)))
    throw new Error('A JSON file must have a list of objects: [{"name": "lamp", "price": 12}, ...].');
  if (list.some((row) => Object.values(row).some((value) => value?.$hex !== undefined))) throw new Error(NO_BYTES);
  const columns = [...new Set(list.flatMap(Object.keys))];
  // SQLite reads the file itself, so that no digit is lost.
  return {columns, paths: columns.map((column) => `$."${column}"`), count: list.length, json: content, start: JSON.stringify(list.slice(0, SHOWN))};
}

async function rows_of(file, table) {
  if (file.size > SIZE_MAX) throw new Error(`This file has ${bytes(file.size)}; up to ${bytes(SIZE_MAX)} can be read here.`);
  if (await is_sqlite(file)) throw new Error('This is a SQLite file. "Import a SQLite file", below the list of tables, takes it.');
  const content = (await file.text()).replace(/^\uFEFF/, '');
  const types = new Map(table.columns.map((column) => [column.name.toLowerCase(), column.type]));
  const found = /^\s*[[{]/.test(content) ? from_json(content) : from_csv(content, types);
  const unknown = found.columns.find((column) => !types.has(column.toLowerCase()));
  if (unknown !== undefined)
    throw new Error(`${table.name} has no column "${unknown}". It has ${table.columns.map((column) => column.name).join(', ')}.`);
  if (found.count === 0) throw new Error('There are no rows in this file.');
  return found;
}

export function import_rows(database, table) {
  const shown = preview();
  const found = h('p', {class: 'soft', role: 'status'}, 'CSV with the names of the columns in its first line, or JSON with a list of objects.');
  let chosen = null; // a promise of a statement
  const statement = ({columns, paths}, json) =>
    sql`INSERT INTO ${name(table.name)}(${columns.map(name).join(', ')})\nSELECT ${join(
      paths.map((path) => sql`json_extract(value, ${text(path)})`),
      ', ',
    )}\nFROM json_each(${text(json)})`;
  async function choose(file) {
    const content = await rows_of(file, table);
    if (file !== input.files[0]) return null; // another file was chosen meanwhile
    say(found, `${plural(content.count, 'row')} in ${file.name}. All of them are inserted, or none.`);
    say(shown, statement(content, content.start).preview + (content.count > SHOWN ? ' -- and so on' : ''));
    return statement(content, content.json);
  }
  const input = h('input', {
    id: 'file',
    type: 'file',
    accept: '.csv,.tsv,.txt,.json',
    onchange: () => {
      say(shown, '');
      const [file] = input.files;
      chosen = file ? choose(file) : null;
      chosen?.catch((failure) => file === input.files[0] && say(found, failure.message));
    },
  });
  return form({
    title: `Import into ${table.name}`,
    action: 'Import',
    target: target('into', database),
    body: [h('div', {class: 'field'}, h('label', {for: 'file'}, 'File'), input), found, shown],
    async answer() {
      if (!chosen) throw new Error('Choose a file first.');
      const insert = await chosen;
      if (!insert) throw new Error('Another file was chosen meanwhile. Nothing was imported.');
      return (await change(database, insert)) > 0;
    },
  });
}
