// What a person types, as a value (values.js), and a value as something to type.
import {string_of} from './msgpack.js';
import {NULL, UNTYPABLE, bytes_of, hex_of, text, value_of} from './values.js';

const INTEGER = /^[-+]?\d+$/;
const REAL = /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i;
const INFINITY = /^[-+]?(inf|infinity|[19]e999)$/i;

// sqlite.org/datatype3.html#determination_of_column_affinity. ANY has none in a STRICT table.
export function affinity_of({type}) {
  if (/int/i.test(type)) return 'numeric';
  if (/char|clob|text/i.test(type)) return 'text';
  if (/blob|^any$|^$/i.test(type)) return 'none';
  return /real|floa|doub/i.test(type) ? 'real' : 'numeric';
}

const fits = (digits) => BigInt.asIntN(64, BigInt(digits)) === BigInt(digits);

// These three give undefined for what is no such value.
const integer_in = (input) => (INTEGER.test(input) && fits(input) ? value_of(BigInt(input)) : undefined);

function real_in(input) {
  if (INFINITY.test(input)) return value_of(input[0] === '-' ? -Infinity : Infinity);
  const number = Number(input);
  const lost = !Number.isFinite(number) || (number === 0 && /^[^e]*[1-9]/i.test(input));
  return REAL.test(input) && !lost ? value_of(number) : undefined;
}

export const number_in = (input) => integer_in(input) ?? real_in(input);

const ESCAPES = {'\\': '\\\\', '\r': '\\r', '\0': '\\0'};
const escape = (letter) => ESCAPES[letter] ?? hex_of(new TextEncoder().encode(letter)).replace(/../g, '\\x$&');

function escaped(value) {
  const plain = (part) => part.replaceAll('\\', escape).replace(UNTYPABLE, escape);
  if (!value.raw) return plain(value.text);
  return Array.from(value.raw.bytes, (byte) => (byte < 0x80 ? plain(String.fromCharCode(byte)) : `\\x${byte.toString(16)}`)).join('');
}

function unescaped(input) {
  const parts = input.split(/(\\x[0-9a-fA-F]{2}|\\.?)/s).map((part, i) => {
    if (i % 2 === 1 && part.length === 4) return bytes_of(part.slice(2));
    const letters = i % 2 === 0 ? part : Object.keys(ESCAPES).find((letter) => ESCAPES[letter] === part);
    if (letters === undefined) throw new Error(`${part} is no escape. Write \\r, \\0, a byte such as \\xff, or \\\\ for a backslash.`);
    return new TextEncoder().encode(letters);
  });
  return value_of(string_of(Uint8Array.from(parts.flatMap((part) => [...part]))));
}

// How an input is read.
export const KINDS = {text: 'Text', escaped: 'Escaped text', integer: 'Integer', real: 'Real', blob: 'Blob (hex)', null: 'NULL'};

// Throws if `input` is no value of that kind.
export function parsed(kind, input) {
  const refuse = (why) => {
    throw new Error(`"${input.slice(0, 40)}" is ${why}.`);
  };
  const word = input.trim();
  if (kind === 'null') return NULL;
  if (kind === 'text') return text(input);
  if (kind === 'escaped') return unescaped(input);
  if (kind === 'integer') return integer_in(word) ?? refuse('no integer of 64 bits. Write digits only, or choose another type');
  if (kind === 'real') return real_in(word) ?? refuse('no real number of 64 bits. Write 12.5, 1e9 or Inf, or choose another type');
  return /^([0-9a-f]{2})*$/i.test(word) ? {type: 'blob', text: word.toLowerCase()} : refuse('no blob. Write pairs of hexadecimal digits');
}

// {kind, input} that parsed() turns into `value` again.
export const spelled = (value) =>
  value.raw || (value.type === 'text' && value.text.search(UNTYPABLE) >= 0)
    ? {kind: 'escaped', input: escaped(value)}
    : {kind: value.type, input: value.text};

// The kind of an input for which nobody has chosen one. In a column without affinity, a number that would look different stays text: 3.10, 007.
export function guessed(column, input) {
  const affinity = affinity_of(column);
  if (affinity === 'text') return 'text';
  if (input.toUpperCase() === 'NULL') return 'null';
  if (affinity === 'none') {
    const number = number_in(input);
    return number?.text.replace('e+', 'e') === input.replace('e+', 'e') ? number.type : 'text';
  }
  const word = input.trim();
  if (INTEGER.test(word) && affinity !== 'real') return 'integer';
  return REAL.test(word) || real_in(word) ? 'real' : 'text';
}
