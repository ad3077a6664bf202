// How SQLite will run a statement: the rows of EXPLAIN QUERY PLAN as a tree. What reads a whole table is marked.
import {read} from './api.js';
import {h} from './dom.js';
import {sql} from './sql.js';

function branch(rows, parent) {
  const own = rows.filter((row) => row[1] === parent);
  if (own.length === 0) return null;
  const reads_all = (text) => /^SCAN (?!.*USING (COVERING )?INDEX)(?!CONSTANT)/.test(text);
  return h(
    'ul',
    {class: 'plan'},
    own.map(([id, , , text]) => h('li', {}, h('span', {class: reads_all(text) && 'warn'}, text), branch(rows, id))),
  );
}

export async function plan_of(database, statement) {
  const [rows] = await read(database, sql`EXPLAIN QUERY PLAN ${statement}`);
  return h(
    'section',
    {class: 'result card'},
    h('header', {}, h('code', {title: statement}, statement.replace(/\s+/g, ' ').slice(0, 300)), h('span', {}, 'plan')),
    branch(rows, 0) || h('p', {class: 'soft'}, 'Nothing is read.'),
  );
}
