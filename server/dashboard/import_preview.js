// What the node has understood of a file, and what it has done with it.
import {visible} from './cells.js';
import {bytes, h, plural, warning} from './dom.js';
import {FORMATS} from './import_options.js';

const SEPARATORS = {',': 'comma', ';': 'semicolon', '\t': 'tab', ' ': 'space'};

// "3 rows"; "" when the node has not counted the whole file.
function amount({format, rows, statements, tables, partial}) {
  if (partial) return '';
  if (tables) return plural(tables.length, 'table');
  const [number, what] = format === 'sql' ? [statements, 'statement'] : [rows, 'row'];
  return number === undefined ? '' : plural(number, what);
}

export const summary_of = (found, file) =>
  amount(found) ? `${amount(found)} in ${file.name}, ${bytes(file.size)}.` : `${file.name}, ${bytes(file.size)}. Only its beginning was checked.`;

function facts({format, encoding, separator, quote, decimal, header_line}) {
  const all = {
    Format: FORMATS[format],
    Encoding: encoding,
    Separator: SEPARATORS[separator] ?? separator,
    Quoting: quote === 'none' && quote,
    'Decimal mark': {'.': 'point', ',': 'comma'}[decimal],
    Header: header_line && `line ${header_line}`,
  };
  return h(
    'dl',
    {class: 'understood'},
    Object.entries(all).map(([title, value]) => (value ? h('div', {}, h('dt', {}, title), h('dd', {}, value)) : null)),
  );
}

function cell({type, text}) {
  if (type === 'null' || type === 'default') return h('td', {class: 'null'}, type === 'null' ? 'NULL' : 'default');
  return h('td', {class: type}, type === 'blob' ? `x'${text}'` : visible(text));
}

function sample_of({columns, sample}) {
  const heading = ({name, type}, i) =>
    h('th', {scope: 'col', class: ['integer', 'real'].includes(sample[0]?.[i].type) && 'number'}, name, ' ', h('small', {}, type));
  const rows = sample.map((row) => h('tr', {}, row.map(cell)));
  return h(
    'div',
    {class: 'scroll rows sample', tabindex: 0, role: 'group', 'aria-label': 'The first rows'},
    h('table', {}, h('thead', {}, h('tr', {}, columns.map(heading))), h('tbody', {}, rows)),
  );
}

const notes_of = ({conversions = [], warnings = []}) => [
  ...warnings.map(warning),
  ...conversions.map((text) => h('p', {class: 'soft conversion'}, `Converted: ${text}`)),
];

export const preview_of = (found) => [facts(found), ...(found.sample ? [sample_of(found)] : []), ...notes_of(found)];

export const report_of = (result, file, place) => [
  h('p', {class: 'done'}, `Imported ${amount(result) ? `${amount(result)} of ` : ''}${file.name} into ${place}.`),
  ...notes_of(result),
];
