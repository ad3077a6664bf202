// What a database has: its tables, and how one of them is made.
import {read} from './api.js';
import {name, text} from './values.js';
import {sql} from './sql.js';

// [{name, type}]; type is "table" or "view".
export async function tables_of(database) {
  const list = (source, condition) =>
    read(
      database,
      sql`SELECT name, type FROM ${source} WHERE ${condition}
    AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name COLLATE NOCASE`,
    );
  // Before SQLite 3.37 nothing tells the tables in which a virtual table keeps its data.
  const [rows] = await list('pragma_table_list', "schema = 'main' AND type <> 'shadow'").catch(() =>
    list('sqlite_schema', "type IN ('table', 'view')"),
  );
  return rows.map(([table, type]) => ({name: table, type}));
}

// The SQL expressions that name one row: the rowid, or the primary key of a table without one. None: its rows cannot be changed.
async function key_of(database, {name: table, type, columns, made}) {
  if (type === 'view') return [];
  const taken = columns.map((column) => column.name.toLowerCase());
  const rowid = ['rowid', '_rowid_', 'oid'].find((word) => !taken.includes(word));
  try {
    if (rowid) {
      await read(database, sql`SELECT ${rowid} FROM ${name(table)} LIMIT 0`);
      return [rowid];
    }
  } catch (failure) {
    if (!/no such column/.test(failure.message)) throw failure;
  }
  // The key may tell apart what its column takes for equal: a TEXT COLLATE NOCASE, PRIMARY KEY (a COLLATE BINARY).
  const [parts] = await read(
    database,
    sql`SELECT i.name, i.coll FROM pragma_index_list(${text(table)}) l, pragma_index_xinfo(l.name) i WHERE l.origin = 'pk' AND i.key ORDER BY i.seqno`,
  );
  return parts.map(([column, collation]) => name(column) + (/collate/i.test(made) ? ` COLLATE ${name(collation)}` : ''));
}

export async function structure_of(database, table) {
  const it = text(table);
  const [columns, indexes, foreign, made] = await read(
    database,
    sql`SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(${it}) WHERE hidden <> 1`,
    sql`SELECT l.name, l."unique", l.origin, l.partial, group_concat(coalesce(i.name, '(expression)'), ', ')
      FROM pragma_index_list(${it}) l, pragma_index_info(l.name) i GROUP BY l.seq ORDER BY l.seq`,
    sql`SELECT group_concat("from", ', '), "table", group_concat(coalesce("to", 'its key'), ', '), on_delete
      FROM pragma_foreign_key_list(${it}) GROUP BY id ORDER BY id`,
    sql`SELECT type, sql FROM sqlite_schema WHERE tbl_name = ${it} AND sql IS NOT NULL ORDER BY type <> 'table', type, name`,
  );
  if (made.length === 0) throw new Error(`There is no table ${table}.`);
  const found = {
    name: table,
    type: made[0][0] === 'view' ? 'view' : 'table',
    columns: columns.map(([column, type, required, standard, key, hidden]) => ({
      name: column,
      type,
      required,
      standard,
      key,
      generated: hidden > 0,
    })),
    indexes: indexes.map(([index, unique, origin, partial, on]) => ({name: index, unique, origin, partial, on})),
    foreign: foreign.map(([from, to, on, gone]) => ({from, to, on, gone})),
    made: made.map(([, statement]) => statement + ';').join('\n\n'),
  };
  found.key = await key_of(database, found);
  return found;
}
