// The options of an import (import-export.md). Each has the name of its parameter, because the node's messages use these.
import {field} from './dialogs.js';
import {h} from './dom.js';

export const FORMATS = {csv: 'CSV', json: 'JSON', jsonl: 'JSON Lines', sql: 'SQL', sqlite: 'SQLite file'};

const ENCODINGS = ['utf-8', 'utf-16le', 'utf-16be', 'windows-1250', 'windows-1251', 'windows-1252'];
const FOR_CSV = ['separator', 'quote', 'decimal', 'skip', 'null', 'columns', 'raw'];
const FOR_ROWS = ['ignore', 'types', 'foreign_keys'];

export const has_rows = (format) => format !== 'sql' && format !== 'sqlite';

// `format` is "" for rows whose format is not known.
function applies({name}, format) {
  if (name === 'key') return has_rows(format) && format !== 'csv';
  return FOR_CSV.includes(name) ? ['', 'csv'].includes(format) : !FOR_ROWS.includes(name) || has_rows(format);
}

const choice = (name, titles) =>
  h(
    'select',
    {id: `option-${name}`, name},
    Object.entries({'': 'detect', ...titles}).map(([value, title]) => h('option', {value}, title)),
  );
const entry = (name, placeholder, more = {}) =>
  h('input', {id: `option-${name}`, name, placeholder, autocomplete: 'off', spellcheck: 'false', ...more});
const described = (control, hint) => field([control.name, ' ', h('small', {}, hint)], control);
const flag = (name, hint, checked = false) =>
  h('label', {class: 'flag'}, h('input', {id: `option-${name}`, name, type: 'checkbox', checked}), ` ${name} `, h('small', {}, hint));

export class ImportOptions {
  constructor() {
    this.format = choice('format', {csv: FORMATS.csv, json: FORMATS.json, jsonl: FORMATS.jsonl, sql: FORMATS.sql});
    this.element = h(
      'details',
      {class: 'options'},
      h('summary', {}, 'Options'),
      h(
        'div',
        {class: 'pairs'},
        described(this.format, ''),
        described(entry('encoding', 'detect', {list: 'encodings'}), ''),
        described(entry('separator', 'detect'), 'a character, or tab'),
        described(choice('quote', {double: 'double: around fields', none: 'none: quotes are text'}), ''),
        described(choice('decimal', {'.': 'point: 1.5', ',': 'comma: 1,5'}), 'mark in numbers'),
        described(entry('skip', 'detect', {inputmode: 'numeric'}), 'lines above the header'),
        described(entry('null', 'an empty field'), 'text that means NULL'),
        described(entry('columns', 'id,name,price'), 'if there is no header'),
        described(entry('ignore', 'none'), 'columns to leave out'),
        described(entry('types', 'zip:TEXT,price:REAL'), 'of a new table'),
        described(entry('key', 'none'), 'of JSON that has the rows'),
      ),
      flag('raw', 'keep leading apostrophes; allow text in numeric columns'),
      flag('foreign_keys', 'check them', true),
      h(
        'datalist',
        {id: 'encodings'},
        ENCODINGS.map((value) => h('option', {value})),
      ),
    );
    this.controls = [...this.element.querySelectorAll('[name]')];
  }

  // What `file` is taken for before the node has read it. SQL must be known by then: with a table, the node reads text as rows.
  format_of(file) {
    return this.format.value || (/\.(sql|dump)(\.gz)?$/i.test(file.name) ? 'sql' : '');
  }

  show(format) {
    this.element.hidden = format === 'sqlite';
    for (const control of this.controls) control.closest('.field, .flag').hidden = !applies(control, format);
  }

  parameters(format) {
    const set = this.controls.filter((control) => format !== 'sqlite' && applies(control, format) && control.value !== '');
    return Object.fromEntries(set.map(({name, type, checked, value}) => [name, type === 'checkbox' ? checked : value]));
  }
}
