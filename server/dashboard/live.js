// The view "Live": numbers of one node in the last hour, and what the cluster shares besides its databases. Its address is #/live/<node>.
import {get} from './api.js';
import {Chart} from './chart.js';
import {bytes, count, duration, h, plural, say} from './dom.js';
import {Shared} from './shared.js';
import {confined, state} from './state.js';

const EVERY = 1000; // ms
const KEPT = 3_600_000; // ms

const lag = (ms) => (ms === 0 ? 'none' : duration(ms));
const per_second = (number) => `${number < 10 && number % 1 ? number.toFixed(1) : count(Math.round(number))} /s`;

// [title, number of /history, how it is written, options, what stands beside it: a text, or one of the last numbers]
const CHARTS = [
  ['Transactions', 'transactions_per_s', per_second, {}, () => 'written by any node'],
  ['Lag', 'lag_ms', lag, {least: 10}, ({lag_entries: entries}) => (entries === null ? '' : plural(entries, 'entry', 'entries'))],
  ['HTTP requests', 'requests_per_s', per_second, {}, () => 'of clients'],
  ['Latency, p99', 'answer_99_ms', duration, {least: 1}, ({answer_median_ms: half}) => (half ? `median ${duration(half)}` : '')],
  ['Log entries', 'entries_per_s', per_second, {}, () => 'committed'],
  ['Log', 'log_bytes', bytes, {base: 1024}, () => 'on disk'],
  ['Memory', 'memory_bytes', bytes, {base: 1024}, () => 'of the process'],
  ['CPU', 'processors', (number) => `${Math.round(number * 100)} %`, {least: 0.1}, () => '100 % is one core'],
];

export class LiveView {
  constructor() {
    this.charts = CHARTS.map(([title, name, write, options, note]) => ({name, note, chart: new Chart(title, write, options)}));
    this.nodes = h('nav', {class: 'tabs', 'aria-label': 'Nodes'});
    this.about = h('p', {class: 'soft', role: 'status'});
    this.all = h(
      'div',
      {class: 'charts'},
      this.charts.map(({chart}) => chart.element),
    );
    this.shared = new Shared();
    this.points = [];
    this.element = h(
      'div',
      {},
      h('div', {class: 'heading'}, h('h1', {}, 'Live'), this.nodes, this.about),
      this.all,
      this.shared.element,
    );
  }

  open(node) {
    const id = Number(node) || state.status?.node_id;
    if (this.id === id) return;
    this.id = id;
    this.points = [];
    this.loaded = -Infinity;
    for (const {chart} of this.charts) {
      chart.update([]);
      say(chart.note, '');
    }
  }

  update() {
    const {status, silent_since} = state;
    if (!status) return;
    this.id ||= status.node_id;
    this.show_nodes(status.members);
    this.all.hidden = this.nodes.hidden = this.shared.element.hidden = confined();
    if (confined()) return say(this.about, 'Here are numbers of the whole node, and you have databases of your own.');
    if (silent_since) return;
    this.load();
    this.shared.update();
  }

  show_nodes(members) {
    const ids = members.map(({id}) => id).sort((a, b) => a - b);
    const shown = `${ids} ${this.id}`;
    if (this.shown === shown) return;
    this.shown = shown;
    this.nodes.replaceChildren(
      ...ids.map((id) => h('a', {href: `#/live/${id}`, 'aria-current': id === this.id && 'page'}, `Node ${id}`)),
    );
  }

  async load() {
    if (this.loading || performance.now() - this.loaded < EVERY) return;
    this.loading = true;
    const {id} = this;
    try {
      const last = this.points.at(-1)?.[0];
      const {names, points} = await get(`history?node=${id}${last ? `&after=${last}` : ''}`, {quiet: true});
      if (id === this.id) this.show(names, points);
    } catch (failure) {
      if (id === this.id) say(this.about, failure.message);
    }
    this.loaded = performance.now();
    this.loading = false;
  }

  show(names, points) {
    if (points.length > 0 && points[0][0] <= this.points.at(-1)?.[0]) this.points = []; // another node has answered
    this.points.push(...points);
    const last = this.points.at(-1);
    if (!last) return say(this.about, 'Nothing was heard of this node yet.');
    this.points = this.points.filter(([when]) => when > last[0] - KEPT);
    const here = this.id === state.status.node_id || state.status.members.find((member) => member.id === this.id)?.reachable;
    say(this.about, here ? 'The last hour, a number for each second.' : 'This node is unreachable. Here is what it said before.');
    const now = Object.fromEntries(names.map((name, i) => [name, last[i + 1]]));
    for (const {name, note, chart} of this.charts) {
      const place = names.indexOf(name) + 1;
      chart.update(this.points.map((point) => [point[0], point[place]]));
      say(chart.note, note(now));
    }
  }
}
