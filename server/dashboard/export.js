// The dialog that exports rows, a table or a database. The node writes the file.
import {body_of} from './api.js';
import {field, form} from './dialogs.js';
import {h, target} from './dom.js';
import {may} from './state.js';
import {Progress, download} from './transfer.js';

const SEPARATORS = {
  comma: {},
  semicolon: {separator: ';'},
  'semicolon, with decimal commas': {separator: ';', decimal: ','},
  tab: {separator: 'tab'},
};

// A choice is {value, title, filename, parameters, body}.
const of_rows = (stem, select) =>
  Object.entries({csv: 'CSV', json: 'JSON', jsonl: 'JSON Lines'}).map(([format, title]) => ({
    value: format,
    title: `${title}: these rows`,
    filename: `${stem}.${format}`,
    parameters: {format},
    body: body_of([select]),
  }));

const of_database = (database, table) => [
  {value: 'table', title: 'SQL: the whole table', filename: `${table}.sql`, parameters: {format: 'sql', table}},
  {value: 'sql', title: 'SQL: the whole database', filename: `${database.replace(/\.db$/, '')}.sql`, parameters: {format: 'sql'}},
  {value: 'sqlite', title: 'SQLite file: the whole database', filename: database, parameters: {format: 'sqlite'}},
];

function export_dialog(title, note, database, choices, consistency) {
  const format = h(
    'select',
    {id: 'format', onchange: () => csv.toggleAttribute('hidden', format.value !== 'csv')},
    choices.map((choice) => h('option', {value: choice.value}, choice.title)),
  );
  const spreadsheet = h('input', {id: 'spreadsheet', type: 'checkbox', checked: true});
  const separator = h(
    'select',
    {id: 'separator'},
    Object.keys(SEPARATORS).map((value) => h('option', {value}, value)),
  );
  const csv = h(
    'div',
    {class: 'stack'},
    field('Separator', separator),
    h('label', {class: 'flag'}, spreadsheet, ' For spreadsheets ', h('small', {}, "a byte order mark, and ' before text like =1+1")),
  );
  const progress = new Progress();
  return form({
    title,
    action: 'Save',
    target: target('from', database),
    progress: progress.element,
    body: [field('Format', format), h('p', {class: 'soft'}, note), csv],
    answer(signal) {
      const {filename, parameters, body} = choices[format.selectedIndex];
      const dialect = format.value === 'csv' && {...SEPARATORS[separator.value], ...(spreadsheet.checked ? {bom: ''} : {raw: ''})};
      const query = new URLSearchParams({db: database, ...parameters, ...dialect, ...(body && consistency)});
      return download(`db/export?${query}`, body, filename, {signal, progress}).finally(() => progress.hide());
    },
  });
}

// `select`: the statement that gives the rows of the grid, which shows this node's data.
export const export_table = (database, table, select) =>
  export_dialog(
    `Export ${table}`,
    'These rows: all that pass the filters, in the order that you see.',
    database,
    [...of_rows(table, select), ...(may('backup') ? of_database(database, table) : [])],
    {level: 'none'},
  );

// The node exports from a connection that cannot write, so no write is ever repeated.
export const export_query = (database, sql, consistency) =>
  export_dialog('Export the result', 'The query runs again: the file has the rows as they are now.', database, of_rows('result', {sql}), consistency);
