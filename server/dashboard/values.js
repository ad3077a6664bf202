// Values of SQLite as {type, text}, without loss: an integer has 64 bits, 5.0 is not 5, and a text is not a number. The text of a blob is
// hexadecimal. A text that is not UTF-8 also has `raw`, a RawText.
import {RawText} from './msgpack.js';

export const NULL = {type: 'null', text: ''};
export const text = (value) => ({type: 'text', text: value});
export const name = (identifier) => `"${identifier.replaceAll('"', '""')}"`;

export const hex_of = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
export const bytes_of = (hex) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));

// The fewest digits that give the same number again.
function real_text(number) {
  if (!Number.isFinite(number)) return number > 0 ? 'Inf' : '-Inf';
  if (Object.is(number, -0)) return '-0.0';
  return /[.e]/.test(String(number)) ? String(number) : `${number}.0`;
}

// From and to what msgpack.js reads and writes.
export function value_of(packed) {
  if (packed === null) return NULL;
  if (typeof packed === 'bigint') return {type: 'integer', text: String(packed)};
  if (typeof packed === 'number') return {type: 'real', text: real_text(packed)};
  if (packed instanceof Uint8Array) return {type: 'blob', text: hex_of(packed)};
  return packed instanceof RawText ? {...text(String(packed)), raw: packed} : text(packed);
}

export function packed_of(value) {
  if (value.type === 'null') return null;
  if (value.type === 'integer') return BigInt(value.text);
  if (value.type === 'real') return Number(value.text.replace('Inf', 'Infinity'));
  return value.type === 'blob' ? bytes_of(value.text) : (value.raw ?? value.text);
}

// Characters that a person can neither see nor type. A text area turns CR into LF.
export const UNTYPABLE = /[^\P{Cc}\n\t]/gu;

// As a person would write it in SQL.
export function literal(value) {
  if (value.type === 'null') return 'NULL';
  if (value.type === 'blob') return `x'${value.text}'`;
  if (value.type !== 'text') return value.text.replace('Inf', '9e999');
  if (value.raw) return `CAST(x'${hex_of(value.raw.bytes)}' AS TEXT)`;
  const quoted = `'${value.text.replaceAll("'", "''")}'`;
  const spelled = quoted.replace(UNTYPABLE, (letter) => `' || char(${letter.codePointAt(0)}) || '`);
  return spelled === quoted ? quoted : `(${spelled})`;
}
