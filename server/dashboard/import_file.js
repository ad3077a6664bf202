// The dialog that imports a file, after a preview.
import {complain, complaint, field, form} from './dialogs.js';
import {h, say} from './dom.js';
import {import_tables, import_whole, is_sqlite, preview_sqlite, preview_text} from './import.js';
import {Destination} from './import_destination.js';
import {ImportOptions, has_rows} from './import_options.js';
import {preview_of, report_of, summary_of} from './import_preview.js';
import {look} from './state.js';
import {Progress} from './transfer.js';

const INVITATION = 'CSV, JSON, JSON Lines, SQL or a SQLite file, of any size, also with gzip. You see a preview before anything is written.';

class Import {
  constructor(database, tables, table) {
    this.destination = new Destination(database, tables, table);
    this.options = new ImportOptions();
    this.progress = new Progress();
    this.error = complaint();
    this.input = h('input', {id: 'file', type: 'file', onclick: () => this.forget(), onchange: () => this.choose()});
    this.summary = h('p', {class: 'soft', role: 'status'}, INVITATION);
    this.preview = h('div', {class: 'preview'});
    const changed = (event) => !this.element.disabled && !event.target.closest('.choices') && this.check();
    this.rest = h('div', {class: 'stack', hidden: true, onchange: changed}, this.destination.element, this.preview, this.options.element);
    this.element = h('fieldset', {class: 'stack'}, field('File', this.input), this.summary, this.rest);
  }

  // Otherwise a browser does not tell when the same file, corrected, is chosen again.
  forget() {
    this.input.value = '';
    this.choose();
  }

  choose() {
    [this.file] = this.input.files;
    this.error.hidden = true;
    this.rest.hidden = true;
    say(this.summary, this.file ? `Reading ${this.file.name}…` : INVITATION);
    if (this.file) this.destination.name_after(this.file);
    this.check();
  }

  parameters(format) {
    const rows = has_rows(format);
    const {database, table, replace} = this.destination.chosen(rows);
    return {db: database, ...(rows && {table, replace}), ...this.options.parameters(format)};
  }

  // Resolves to the node's preview, or to {format, failure}.
  async ask_node(file, how) {
    let format = this.options.format_of(file);
    try {
      if (!(await is_sqlite(file))) return await preview_text(file, this.parameters(format), how);
      format = 'sqlite';
      return await preview_sqlite(file, !this.destination.chosen(false).is_new_database, how);
    } catch (failure) {
      return {format, failure};
    }
  }

  check() {
    this.stop();
    this.failed = false;
    const {file} = this;
    if (!file) return;
    const {signal} = (this.checking = new AbortController());
    this.preview.setAttribute('aria-busy', 'true');
    this.checked = this.ask_node(file, {signal, progress: this.progress}).then((found) => {
      if (!signal.aborted) this.show(found);
      return found;
    });
  }

  stop() {
    this.checking?.abort();
    this.progress.hide();
  }

  show(found) {
    this.failed = Boolean(found.failure);
    this.progress.hide();
    this.rest.hidden = false;
    this.destination.show(has_rows(found.format), found.tables);
    this.options.show(found.format);
    this.options.element.open ||= this.failed;
    this.preview.removeAttribute('aria-busy');
    this.preview.replaceChildren(...(found.failure ? [] : preview_of(found)));
    say(this.summary, found.failure ? `${this.file.name} cannot be imported like this.` : summary_of(found, this.file));
    if (found.failure) complain(this.error, found.failure.message);
    else this.error.hidden = true;
  }

  async write(signal) {
    const {file} = this;
    if (!file) throw new Error('Choose a file first.');
    if (this.failed) this.check(); // the cause may be gone
    const found = await this.checked;
    signal.throwIfAborted();
    if (found.failure) throw found.failure;
    this.destination.check(found);
    const rows = has_rows(found.format);
    const {database, is_new_database, table, parts} = this.destination.chosen();
    const some = found.format === 'sqlite' && !is_new_database;
    if (some && parts.length === 0) throw new Error('Choose a table.');
    const how = {signal, progress: this.progress};
    const result = await (some ? import_tables(file, database, parts, how) : import_whole(file, this.parameters(found.format), how));
    await look(); // a new database is in the list then
    return {
      database,
      left: signal.aborted,
      table: rows ? result.table : some ? parts[0] : '',
      report: report_of(result, file, rows ? table : database),
    };
  }

  // The file and the options stay as they are while it runs.
  async run(signal) {
    this.element.disabled = true;
    try {
      return await this.write(signal);
    } finally {
      this.element.disabled = false;
      this.progress.hide();
    }
  }
}

// Resolves to {database, table, report, left}, or to null when nothing was imported. `left`: the user has closed the dialog, too late to stop it.
// For the arguments, see Destination.
export function import_file(database, tables, table) {
  const it = new Import(database, tables, table);
  return form({
    title: 'Import a file',
    action: 'Import',
    wide: true,
    target: it.destination.target,
    error: it.error,
    progress: it.progress.element,
    body: it.element,
    answer: (signal) => it.run(signal),
  }).finally(() => it.stop());
}
