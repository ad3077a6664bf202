// Values of SQLite as {type, text}, without loss: an integer has 64 bits, 5.0 is not 5, and a text is not a number.
// `cut`: the text is only the beginning; `size`: the bytes of a blob, whose text is hexadecimal.

const SHOWN = 200; // characters of a text in the grid
const BLOB_SHOWN = 8;

export const NULL = {type: 'null', text: ''};
export const text = (value) => ({type: 'text', text: value});
export const name = (identifier) => `"${identifier.replaceAll('"', '""')}"`;

// An SQL expression that gives a value with its type as first letter. Real numbers and NULL stay as they are.
export function encoded(expression, whole = false) {
  const start = (length) => (whole ? expression : `substr(${expression}, 1, ${length})`);
  return `CASE typeof(${expression}) WHEN 'integer' THEN 'i' || ${expression} WHEN 'text' THEN 't' || ${start(SHOWN + 1)}
    WHEN 'blob' THEN 'b' || length(${expression}) || ':' || hex(${start(BLOB_SHOWN)})
    WHEN 'real' THEN CASE WHEN abs(${expression}) < 1e999 THEN ${expression} ELSE 'r' || ${expression} END END`;
}

export function decoded(value, whole = false) {
  if (value === null) return NULL;
  if (typeof value === 'number')
    return {type: 'real', text: Number.isInteger(value) && Math.abs(value) < 1e21 ? value + '.0' : String(value)};
  const rest = value.slice(1);
  if (value[0] === 'i') return {type: 'integer', text: rest};
  if (value[0] === 'r') return {type: 'real', text: rest};
  if (value[0] === 'b') {
    const [size, hex] = rest.split(':');
    return {type: 'blob', text: hex, size: Number(size), cut: Number(size) * 2 > hex.length};
  }
  const cut = !whole && rest.length > SHOWN;
  return {type: 'text', text: cut ? rest.slice(0, SHOWN) : rest, cut};
}

// As a parameter of a statement.
export function jsonOf(value) {
  if (value.type === 'null') return 'null';
  if (value.type === 'integer') return value.text;
  if (value.type === 'real') return /[.e]/i.test(value.text) ? value.text : value.text + '.0';
  if (value.type === 'blob') return `[${(value.text.match(/../g) || []).map((byte) => parseInt(byte, 16)).join(',')}]`;
  return JSON.stringify(value.text);
}

// As a person would write it in SQL.
export function literal(value) {
  if (value.type === 'null') return 'NULL';
  if (value.type === 'blob') return `x'${value.text}'`;
  return value.type === 'text' ? `'${value.text.replaceAll("'", "''")}'` : value.text;
}

const INTEGER = /^-?(0|[1-9]\d{0,18})$/;
const REAL = /^-?\d+\.\d+(e[-+]?\d+)?$|^-?\d+e[-+]?\d+$/i;
const fits = (digits) => BigInt(digits) >= -(2n ** 63n) && BigInt(digits) < 2n ** 63n;

// What somebody typed: a number if SQLite would print it in the same way, else a text.
export function typed(input) {
  if (INTEGER.test(input) && input !== '-0' && fits(input)) return {type: 'integer', text: input};
  return {type: REAL.test(input) ? 'real' : 'text', text: input};
}

// Why `text` is no value of that type; "" when it is one.
export function trouble(type, input) {
  if (type === 'integer' && !(INTEGER.test(input) && fits(input))) return 'An integer has digits only, and fits into 64 bits.';
  if (type === 'real' && !(REAL.test(input) || INTEGER.test(input))) return 'A number looks like 12.5 or 1e9.';
  return '';
}
