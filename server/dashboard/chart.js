// One small chart: a number of the last hour, as a line by hand.
import {duration, h, say, svg} from './dom.js';

const SPANS = [1, 2, 5, 15, 30, 60]; // minutes: the shortest that has all points
const WIDTH = 300;
const HEIGHT = 72;
const SHOWN = 600; // points; of more, the highest of those that stand together
const GAP = 5000; // ms without a number: the line ends there, and begins anew

// A round number at or above `value`: 1, 2 or 5 with zeros behind, or a power of two.
function ceiling(value, base) {
  if (base === 1024) return 2 ** Math.ceil(Math.log2(value));
  const unit = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((step) => step * unit).find((step) => step >= value);
}

function thinned(points) {
  const together = Math.ceil(points.length / SHOWN);
  if (together < 2) return points;
  const first = points.length % together; // the newest ones stay together while time goes on
  const out = first > 0 ? [points[0]] : [];
  for (let i = first; i < points.length; i += together)
    out.push(points.slice(i, i + together).reduce((most, each) => (each[1] > most[1] ? each : most)));
  return out;
}

export class Chart {
  // `write(number)`: the number with its unit. `least`: the smallest height of the scale. `base` 1024: of bytes.
  constructor(title, write, {least = 1, base = 10} = {}) {
    Object.assign(this, {write, least, base});
    this.now = h('output', {}, '–');
    this.note = h('small');
    this.top = h('span', {class: 'top'});
    this.area = svg('path', {class: 'area'});
    this.line = svg('path', {class: 'curve'});
    this.mark = svg('line', {class: 'mark', y1: 0, y2: HEIGHT, visibility: 'hidden'});
    this.plot = svg(
      'svg',
      {
        viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
        preserveAspectRatio: 'none',
        'aria-hidden': 'true',
        onpointermove: (event) => this.point(event),
        onpointerleave: () => this.leave(),
      },
      svg('line', {class: 'grid', x1: 0, x2: WIDTH, y1: 1, y2: 1}),
      svg('line', {class: 'grid', x1: 0, x2: WIDTH, y1: HEIGHT / 2, y2: HEIGHT / 2}),
      this.area,
      this.line,
      this.mark,
    );
    this.start = h('span');
    this.when = h('span', {}, 'now');
    this.element = h(
      'section',
      {class: 'card chart'},
      h('h2', {}, title, this.note),
      this.now,
      h('div', {class: 'plot'}, this.plot, this.top),
      h('p', {class: 'axis'}, this.start, this.when),
    );
    this.points = [];
  }

  // `all`: [[time in ms, number or null]], the oldest first.
  update(all) {
    const points = (this.points = thinned(all.filter(([, value]) => value !== null)));
    this.last = all.at(-1);
    if (!this.pointed) this.show_last();
    if (points.length === 0) return [this.line, this.area].forEach((path) => path.removeAttribute('d'));
    const [end] = this.last;
    const high = ceiling(Math.max(this.least, ...points.map(([, value]) => value)), this.base);
    const minutes = SPANS.find((each) => each * 60_000 >= end - all[0][0]) || SPANS.at(-1);
    say(this.start, `${minutes} min ago`);
    say(this.top, this.write(high));
    this.places = points.map(([time, value]) => [
      WIDTH - ((end - time) / (minutes * 60_000)) * WIDTH,
      HEIGHT - 1 - (value / high) * (HEIGHT - 2),
    ]);
    const gap = Math.max(GAP, (3 * (end - points[0][0])) / SHOWN);
    const lines = [];
    this.places.forEach((place, i) => {
      if (i === 0 || points[i][0] - points[i - 1][0] > gap) lines.push([]);
      lines.at(-1).push(place.map((each) => each.toFixed(1)));
    });
    const drawn = lines.map((line) => line.map((place) => place.join(' ')).join('L'));
    this.line.setAttribute('d', drawn.map((path) => `M${path}`).join(''));
    this.area.setAttribute('d', drawn.map((path, i) => `M${path}L${lines[i].at(-1)[0]} ${HEIGHT}L${lines[i][0][0]} ${HEIGHT}Z`).join(''));
  }

  show_last() {
    const value = this.last?.[1] ?? null;
    say(this.now, value === null ? '–' : this.write(value));
  }

  point(event) {
    if (this.points.length === 0) return;
    const box = this.plot.getBoundingClientRect();
    const x = ((event.clientX - box.left) / box.width) * WIDTH;
    const distance = this.places.map(([place]) => Math.abs(place - x));
    const nearest = distance.indexOf(Math.min(...distance));
    this.pointed = true;
    for (const end of ['x1', 'x2']) this.mark.setAttribute(end, this.places[nearest][0]);
    this.mark.setAttribute('visibility', 'visible');
    say(this.now, this.write(this.points[nearest][1]));
    const ago = this.last[0] - this.points[nearest][0];
    say(this.when, ago < 500 ? 'now' : `${duration(ago)} ago`);
  }

  leave() {
    this.pointed = false;
    this.mark.setAttribute('visibility', 'hidden');
    say(this.when, 'now');
    this.show_last();
  }
}
