// The card with the snapshot transfers that this node receives or sends.
import {bytes, count, h, plural} from './dom.js';

export const snapshot_error = ({last_error}) => (last_error.startsWith('snapshot transfer') ? last_error : '');

// [text, done, total]
function step_of({round, databases_done, databases_installed, databases_total, bytes_done, bytes_total}) {
  const all = plural(databases_total, 'database');
  if (databases_installed > 0) return [`${count(databases_installed)} of ${all} installed`, databases_installed, databases_total];
  const again = round > 1 ? `; round ${round} fetches only what has changed` : '';
  return [`${count(databases_done)} of ${all}, ${bytes(bytes_done)} of ${bytes(bytes_total)}${again}`, bytes_done, bytes_total];
}

function line_of(transfer) {
  const [text, value, max] = step_of(transfer);
  const way = `From node ${transfer.from} to node ${transfer.to}`;
  return h('div', {class: 'snapshot'}, h('strong', {}, way), h('progress', {'aria-label': way, value, max: max || 1}), h('span', {}, text));
}

export class Snapshots {
  constructor() {
    this.lines = h('div', {class: 'stack'});
    this.element = h('section', {class: 'card wide', hidden: true}, h('h2', {}, 'Snapshot transfer'), this.lines);
  }

  update({copying, sending}) {
    const transfers = copying ? [copying, ...sending] : sending;
    this.element.hidden = transfers.length === 0;
    this.lines.replaceChildren(...transfers.map(line_of));
  }
}
