// The requests of an import. The node reads a file twice: for a preview, which writes nothing, and to import all of it or nothing.
// `how`: {signal, progress}, as for upload().
import {upload} from './transfer.js';

const CHECKED_WHOLE = 64 << 20; // bytes; of a larger file, the preview sees only the beginning
const BEGINNING = 4 << 20;
const SQLITE = 'SQLite format 3\0';
const GZIP = '\x1f';

const path = (route, parameters) => `db/${route}?${new URLSearchParams(parameters)}`;

// A browser refuses a file that has changed since it was chosen. In an upload, that would look like a node that does not answer.
async function head_of(file) {
  try {
    return await file.slice(0, SQLITE.length).text();
  } catch {
    throw new Error(`${file.name} cannot be read, or has changed since it was chosen. Choose it again.`);
  }
}

// "" for a damaged file: the node's preview tells what is wrong.
async function unpacked_head_of(file) {
  try {
    const reader = file.stream().pipeThrough(new DecompressionStream('gzip')).getReader();
    const {value} = await reader.read();
    await reader.cancel();
    return new TextDecoder().decode(value.slice(0, SQLITE.length));
  } catch {
    return '';
  }
}

export async function is_sqlite(file) {
  const head = await head_of(file);
  return (head.startsWith(GZIP) ? await unpacked_head_of(file) : head) === SQLITE;
}

export async function preview_text(file, parameters, how) {
  const partial = file.size > CHECKED_WHOLE;
  const route = path('import', {...parameters, preview: partial ? 'partial' : '', progress: ''});
  return {...(await upload(route, partial ? file.slice(0, BEGINNING) : file, how)), partial};
}

// The list of its `tables` needs all of the file, so a large one is sent only if `needs_tables`.
export async function preview_sqlite(file, needs_tables, how) {
  return {format: 'sqlite', ...((needs_tables || file.size <= CHECKED_WHOLE) && (await upload(path('load', {tables: ''}), file, how)))};
}

async function write(route, parameters, file, how) {
  await head_of(file);
  return upload(path(route, parameters), file, {...how, writes: true});
}

export const import_whole = (file, parameters, how) => write('import', {...parameters, progress: ''}, file, how);

export const import_tables = async (file, db, tables, how) => ({...(await write('load', {db, tables: JSON.stringify(tables)}, file, how)), tables});
