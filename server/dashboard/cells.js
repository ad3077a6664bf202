// Values (values.js) in the cells of a table.
import {bytes, h} from './dom.js';
import {value_of} from './values.js';

const SHOWN = 200; // characters of a text in the grid
const BLOB_SHOWN = 8; // bytes
const SIGNS = {'\n': '\\n', '\r': '\\r', '\t': '\\t', '\0': '\\0'};

export const NOT_UTF8 = 'text that is not valid UTF-8; \uFFFD stands for the invalid bytes';

// Control characters, and spaces at the ends, are marked. The text itself stays as it is.
export const visible = (string) =>
  string.split(/(^ +|(?<! ) +$|\p{Cc})/u).map((part, i) => {
    if (i % 2 === 0) return part;
    if (part[0] === ' ') return h('span', {class: 'spaces'}, part);
    return h('span', {class: 'control', 'data-sign': SIGNS[part] ?? `\\x${part.codePointAt(0).toString(16).padStart(2, '0')}`}, part);
  });

// The first `length` characters.
export const beginning = (string, length) => [...string.slice(0, 2 * length)].slice(0, length).join('');

// An SQL expression for as much of a value as the grid shows. A text and a blob come as text, behind a letter that tells which it is.
// substr() of a text ends at a NUL, so it gets bytes.
export function excerpt_sql(it) {
  const most = 4 * (SHOWN + 2);
  return `CASE typeof(${it}) WHEN 'blob' THEN 'b' || length(${it}) || ':' || hex(substr(${it}, 1, ${BLOB_SHOWN}))
    WHEN 'text' THEN 't' || iif(length(CAST(${it} AS BLOB)) > ${most}, CAST(substr(CAST(${it} AS BLOB), 1, ${most}) AS TEXT), ${it}) ELSE ${it} END`;
}

// The cell for what excerpt_sql() gave.
export function excerpt_cell(packed, attributes) {
  const value = value_of(packed);
  const cell = (type, content, title = type) => h('td', {class: type, title, ...attributes}, content);
  if (value.type !== 'text') return cell(value.type, value.type === 'null' ? 'NULL' : value.text);
  const rest = value.text.slice(1);
  if (value.text[0] === 'b') {
    const [size, hex] = rest.split(':');
    return cell('blob', `${bytes(Number(size))}${hex && ': '}${hex.toLowerCase()}${size > BLOB_SHOWN ? '…' : ''}`);
  }
  const shown = beginning(rest, SHOWN);
  return cell('text', visible(shown === rest ? rest : shown + '…'), value.raw && shown.includes('\uFFFD') ? NOT_UTF8 : 'text');
}
