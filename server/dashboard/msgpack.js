// MessagePack (github.com/msgpack/msgpack/blob/master/spec.md), which carries every value of SQLite as it is. An integer is a BigInt, a float is
// a number, bin is a Uint8Array, and str is a string, or a RawText if it is not UTF-8.

export class RawText {
  constructor(bytes) {
    this.bytes = bytes;
  }

  // With U+FFFD for what is no character.
  toString() {
    return new TextDecoder('utf-8', {ignoreBOM: true}).decode(this.bytes);
  }
}

const STRICT = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});

export function string_of(bytes) {
  try {
    return STRICT.decode(bytes);
  } catch {
    return new RawText(bytes);
  }
}

export function unpack(bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  const skip = (size) => {
    if (at + size > bytes.length) throw new Error('The answer of the node is incomplete.');
    return (at += size) - size;
  };
  const take = (size) => bytes.subarray(skip(size), at);
  const unsigned = (size) => take(size).reduce((sum, byte) => sum * 256 + byte, 0);
  const big = (size) => (size === 8 ? view.getBigUint64(skip(8)) : BigInt(unsigned(size)));
  const array = (length) => Array.from({length}, next);
  const map = (length) => Object.fromEntries(Array.from({length}, () => [next(), next()]));
  function next() {
    const head = bytes[skip(1)];
    if (head < 0x80 || head >= 0xe0) return BigInt.asIntN(8, BigInt(head));
    if (head < 0x90) return map(head - 0x80);
    if (head < 0xa0) return array(head - 0x90);
    if (head < 0xc0) return string_of(take(head - 0xa0));
    if (head === 0xc0) return null;
    if (head === 0xc2 || head === 0xc3) return head === 0xc3;
    if (head >= 0xc4 && head <= 0xc6) return take(unsigned(1 << (head - 0xc4)));
    if (head === 0xcb) return view.getFloat64(skip(8));
    if (head >= 0xcc && head <= 0xcf) return big(1 << (head - 0xcc));
    if (head >= 0xd0 && head <= 0xd3) return BigInt.asIntN(8 << (head - 0xd0), big(1 << (head - 0xd0)));
    if (head >= 0xd9 && head <= 0xdb) return string_of(take(unsigned(1 << (head - 0xd9))));
    if (head === 0xdc || head === 0xdd) return array(unsigned(2 << (head - 0xdc)));
    if (head === 0xde || head === 0xdf) return map(unsigned(2 << (head - 0xde)));
    throw new Error(`The answer of the node has the MessagePack type 0x${head.toString(16)}, which this page does not know.`);
  }
  return next();
}

// Always the longest form of a type.
function parts_of(value) {
  const headed = (head, size, setter, number) => {
    const view = new DataView(new ArrayBuffer(1 + size));
    view.setUint8(0, head);
    view[setter](1, number);
    return view;
  };
  if (value === null) return [Uint8Array.of(0xc0)];
  if (typeof value === 'bigint') return [headed(0xd3, 8, 'setBigInt64', value)];
  if (typeof value === 'number') return [headed(0xcb, 8, 'setFloat64', value)];
  if (Array.isArray(value)) return [headed(0xdd, 4, 'setUint32', value.length), ...value.flatMap(parts_of)];
  if (value instanceof Uint8Array) return [headed(0xc6, 4, 'setUint32', value.length), value];
  const bytes = value instanceof RawText ? value.bytes : new TextEncoder().encode(value);
  return [headed(0xdb, 4, 'setUint32', bytes.length), bytes];
}

export const MSGPACK = 'application/msgpack';

// Arrays and values.
export const pack = (value) => new Blob(parts_of(value), {type: MSGPACK});
