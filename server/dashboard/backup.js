// The button that starts a full backup, with its progress and outcome. The node keeps both, so they outlast a reload of the page.
import {get} from './api.js';
import {confirm} from './dialogs.js';
import {h, say, target} from './dom.js';
import {confined, may, state} from './state.js';

/** @typedef {{state: 'none' | 'running' | 'done' | 'failed' | 'unknown', started?: string, id?: string, error?: string, warning?: string}} Run */

/** @type {(run: Run) => [string, string]} The class and the text. */
function report_of(run) {
  if (run.state === 'running') return ['soft', `Backing up: ${state.status.backup?.running || 'waiting'}…`];
  if (run.state === 'done' && run.warning) return ['warning', `Backup ${run.id} is complete, but ${run.warning}.`];
  if (run.state === 'done') return ['done', `Backup ${run.id} is complete.`];
  if (run.state === 'failed') return ['error', `The backup of ${run.started.slice(0, 19).replace('T', ' ')} UTC failed: ${run.error}`];
  if (run.state === 'unknown') return ['warning', 'The node restarted, so the outcome of the backup is unknown. Look for it with: hiqlite backup --list'];
  return ['', ''];
}

export class BackupButton {
  constructor() {
    /** @type {Run} */
    this.run = {state: 'none'};
    this.button = h('button', {class: 'small', onclick: () => this.start()}, 'Back up now');
    this.bar = h('progress', {'aria-label': 'Backup', hidden: true});
    this.report = h('p', {role: 'status'});
    this.element = h('div', {class: 'backup', hidden: true}, h('div', {class: 'tools'}, this.button, this.bar), this.report);
  }

  /** @returns {Promise<void>} */
  async start() {
    const {node_id, backup} = state.status;
    const places = backup.targets.map(({place}) => place).join(' and ');
    const run = await confirm('Make a full backup?', `All databases are stored in ${places}. Reads and writes go on.`, 'Back up', {
      target: target('on', `node ${node_id}`),
      answer: () => get('backup', {method: 'POST'}),
    });
    if (run) this.show(run);
  }

  /** @returns {Promise<void>} */
  async update() {
    this.element.hidden = !may('backup') || !may('snapshot') || confined();
    if (this.element.hidden || this.loading) return;
    this.loading = true;
    const before = this.run;
    try {
      const run = await get('backup');
      const lost = run.state === 'none' && ['running', 'unknown'].includes(before.state);
      if (this.run === before) this.show(lost ? {state: 'unknown'} : run); // else start() has a newer answer
    } catch (failure) {
      if (this.run.state === 'running') say(this.report, `No news of the backup. ${failure.message}`);
    }
    this.loading = false;
  }

  /** @param {Run} run */
  show(run) {
    this.run = run;
    const [kind, text] = report_of(run);
    this.button.disabled = run.state === 'running';
    this.bar.hidden = run.state !== 'running';
    this.report.className = kind;
    say(this.report, text);
  }
}
