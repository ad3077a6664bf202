// Words for a text area with SQL: keywords, and the tables and columns of the chosen database. They appear while one types; Tab takes the marked one.
import {read} from './api.js';
import {h} from './dom.js';
import {sql} from './sql.js';
import {name} from './values.js';

const KEYWORDS = `ALTER TABLE,BEGIN,BETWEEN,COMMIT,CREATE INDEX,CREATE TABLE,DELETE FROM,DISTINCT,EXISTS,GROUP BY,HAVING,INSERT INTO,INNER JOIN,IS NOT NULL,
IS NULL,LEFT JOIN,LIMIT,ORDER BY,PRIMARY KEY,REFERENCES,RETURNING,SELECT,UNION ALL,UPDATE,VALUES,WHERE,WITH RECURSIVE`.split(/,\s*/);
const SHOWN = 8;
const written = (word) => (/^[A-Za-z_]\w*$/.test(word) ? word : name(word));

export class Completion {
  constructor(input) {
    this.input = input;
    this.words = KEYWORDS;
    this.list = h('ul', {class: 'complete', hidden: true, 'aria-hidden': 'true'});
    input.addEventListener('input', () => this.look());
    input.addEventListener('blur', () => this.hide());
    input.addEventListener('keydown', (event) => this.press(event), {capture: true});
  }

  // The names of a database. A change of its tables is seen when the view is opened again.
  async learn(database) {
    this.database = database;
    this.words = KEYWORDS;
    try {
      const [tables, columns] = await read(
        database,
        sql`SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' LIMIT 2000`,
        sql`SELECT DISTINCT c.name FROM sqlite_schema s, pragma_table_info(s.name) c WHERE s.type IN ('table', 'view') LIMIT 5000`,
      );
      if (database !== this.database) return; // the user has chosen another one meanwhile
      this.words = [...tables.flat().map(written), ...columns.flat().map(written), ...KEYWORDS];
    } catch {
      /* the keywords are enough */
    }
  }

  look() {
    const before = this.input.value.slice(0, this.input.selectionStart);
    this.typed = /[\p{L}_][\p{L}\p{N}_]*$/u.exec(before)?.[0] || '';
    const wanted = this.typed.toLowerCase();
    const fits = (word) => word.replace(/^"/, '').toLowerCase().startsWith(wanted) && word.length > wanted.length;
    this.found = wanted.length < 2 ? [] : [...new Set(this.words.filter(fits))].slice(0, SHOWN);
    this.chosen = 0;
    this.show();
  }

  show() {
    this.list.hidden = this.found.length === 0;
    this.list.replaceChildren(
      ...this.found.map((word, i) =>
        h(
          'li',
          {
            class: i === this.chosen && 'chosen',
            onmousedown: (event) => {
              event.preventDefault(); // the text area keeps the focus
              this.take(word);
            },
          },
          word,
        ),
      ),
      h('li', {class: 'soft'}, 'Tab'),
    );
  }

  hide() {
    this.found = [];
    this.list.hidden = true;
  }

  press(event) {
    if (this.list.hidden || event.ctrlKey || event.metaKey || event.altKey) return;
    const moves = {ArrowDown: 1, ArrowUp: -1};
    if (event.key in moves) {
      this.chosen = (this.chosen + moves[event.key] + this.found.length) % this.found.length;
      this.show();
    } else if (event.key === 'Tab' && !event.shiftKey) {
      this.take(this.found[this.chosen]);
    } else if (event.key === 'Escape') {
      this.hide();
    } else {
      return;
    }
    event.preventDefault();
    event.stopPropagation();
  }

  take(word) {
    const end = this.input.selectionStart;
    this.input.setRangeText(word + ' ', end - this.typed.length, end, 'end');
    this.hide();
  }
}
