// Caches, locks, counters and topics of the cluster, as this node has them. What there is none of takes no room.
import {read} from './api.js';
import {bytes, count, duration, h} from './dom.js';
import {open_topic, topic_link} from './topic.js';

const ROWS = 20;
const ends = (ms) => (ms === null ? 'on release' : `in ${duration(ms)}`);

// [title, columns of the table, SQL, a row as texts]
const LISTS = [
  [
    'Locks',
    ['Key', 'Held by', 'Waiting', 'Ends'],
    'SELECT key, node, waiting, expires_in_ms FROM hql_locks ORDER BY waiting DESC, key',
    ([key, node, waiting, ms]) => [key, `node ${node}`, count(waiting), ends(ms)],
  ],
  [
    'Caches',
    ['Name', 'Entries', 'Size', 'Hits here'],
    'SELECT name, entries, bytes, hits, misses FROM hql_caches ORDER BY bytes DESC',
    ([name, entries, size, hits, misses]) => [
      name,
      count(entries),
      bytes(size),
      hits + misses > 0 ? `${Math.round((100 * hits) / (hits + misses))} %` : '–',
    ],
  ],
  ['Counters', ['Name', 'Value'], 'SELECT name, value FROM hql_counters ORDER BY name', ([name, value]) => [name, count(value)]],
  ['Topics', ['Name', 'Messages'], 'SELECT topic, last_number FROM hql_topics ORDER BY topic', ([topic, last]) => [h('a', {href: topic_link(topic)}, topic), count(last)]],
];

function card([title, columns, , texts], rows) {
  const line = (row) => h('tr', {}, texts(row).map((cell) => h('td', {title: cell.textContent ?? cell}, cell)));
  return h(
    'section',
    {class: 'card shared'},
    h('h2', {}, title),
    h(
      'div',
      {class: 'scroll'},
      h(
        'table',
        {class: 'plain'},
        h('thead', {}, h('tr', {}, columns.map((column) => h('th', {scope: 'col'}, column)))),
        h('tbody', {}, rows.slice(0, ROWS).map(line)),
      ),
    ),
    rows.length > ROWS && h('p', {class: 'soft'}, 'There are more.'),
  );
}

export class Shared {
  constructor() {
    this.lists = h('div', {class: 'same'});
    this.listen = open_topic();
    this.element = h('div', {class: 'lists'}, this.lists, this.listen);
  }

  async update() {
    if (this.loading) return;
    this.loading = true;
    try {
      const all = await read('', ...LISTS.map(([, , sql]) => ({sql: `${sql} LIMIT ${ROWS + 1}`})));
      const text = JSON.stringify(all);
      if (text !== this.shown) this.lists.replaceChildren(...LISTS.flatMap((list, i) => (all[i].length > 0 ? [card(list, all[i])] : [])));
      this.shown = text;
    } catch {
      /* the next second asks again */
    }
    this.loading = false;
  }
}
