// A SQLite file: all of it as a new database, or some of its tables into one that is there.
import {ask, get} from './api.js';
import {form} from './dialogs.js';
import {bytes, h, plural, say, target} from './dom.js';
import {look} from './state.js';

const HEAD = 'SQLite format 3\0';
const TIMEOUT = 600_000; // ms

export const is_sqlite = async (file) => (await file.slice(0, HEAD.length).text()) === HEAD;

const load = (file, parameters) =>
  ask(`db/load?${new URLSearchParams(parameters)}`, {body: file, timeout: TIMEOUT, headers: {'Content-Type': 'application/octet-stream'}});

async function tables_in(file) {
  if (!(await is_sqlite(file))) throw new Error(`${file.name} is no SQLite database: it begins in another way.`);
  return JSON.parse(await load(file, {tables: ''})).tables;
}

// Where the data is now: [database, table]; null when nothing was imported.
export function import_file(database) {
  const found = h('p', {class: 'soft', role: 'status'}, 'A database that another program has written, such as shop.db.');
  const name = h('input', {id: 'name', autocomplete: 'off', spellcheck: 'false', oninput: () => show()});
  const destination = h('span');
  const into = h(
    'select',
    {id: 'into', onchange: () => show()},
    h('option', {value: ''}, 'a new database, with everything'),
    database && h('option', {value: database}, `${database}: tables that you choose`),
  );
  const tables = h('div', {class: 'choices', role: 'group', 'aria-label': 'Tables'});
  const rest = h(
    'div',
    {class: 'fields', hidden: true},
    h('div', {class: 'field'}, h('label', {for: 'into'}, 'Into'), into),
    h('div', {class: 'field new'}, h('label', {for: 'name'}, 'Name of the new database'), name),
    tables,
  );
  const show = () => {
    rest.querySelector('.new').hidden = into.value !== '';
    tables.hidden = into.value === '';
    destination.replaceChildren(rest.hidden ? '' : target('into', into.value || name.value));
  };
  let file = null;
  async function choose(chosen) {
    file = null;
    rest.hidden = true;
    show();
    say(found, 'Reading…');
    try {
      const all = await tables_in(chosen);
      if (chosen !== input.files[0]) return; // another file was chosen meanwhile
      say(found, `${plural(all.length, 'table')} in ${chosen.name}, ${bytes(chosen.size)}.`);
      name.value = chosen.name.replace(/\.(sqlite3?|db3?)$/i, '').replace(/[^\w.-]+/g, '_') + '.db';
      tables.replaceChildren(
        ...all.map(({name: table, rows}) =>
          h('label', {}, h('input', {type: 'checkbox', value: table, checked: true}), ` ${table} `, h('small', {}, plural(rows, 'row'))),
        ),
      );
      file = chosen;
      rest.hidden = false;
      show();
    } catch (failure) {
      if (chosen === input.files[0]) say(found, failure.message);
    }
  }
  const input = h('input', {id: 'file', type: 'file', accept: '.db,.db3,.sqlite,.sqlite3', onchange: () => input.files[0] && choose(input.files[0])});
  return form({
    title: 'Import a SQLite file',
    action: 'Import',
    target: destination,
    body: [h('div', {class: 'field'}, h('label', {for: 'file'}, 'File'), input), found, rest],
    async answer() {
      if (!file) throw new Error('Choose a SQLite file first.');
      const wanted = [...tables.querySelectorAll('input:checked')].map((box) => box.value);
      if (into.value && wanted.length === 0) throw new Error('Choose a table.');
      if (!into.value && !name.value) throw new Error('Give the new database a name.'); // the node would take its default database
      const place = into.value ? [into.value, wanted[0]] : [name.value];
      const answer = await load(file, into.value ? {db: into.value, tables: JSON.stringify(wanted)} : {db: name.value});
      const failed = JSON.parse(answer).results?.find((result) => result.error);
      if (failed) throw new Error(`${failed.error}. Nothing was imported.`);
      await look(); // a new database is in the list then
      return place;
    },
  });
}
