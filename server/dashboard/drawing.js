// The cluster as a picture: a circle for each node, lines from the leader to the others. The elements stay while the state changes, so that the
// style sheet can show the change.
import {say, svg} from './dom.js';

const RADIUS = 30;
const LABELS = 62; // below a circle

function places(number, width) {
  if (number === 1) return [{x: width / 2, y: RADIUS + 14}];
  const across = Math.min(width / 2 - 48, number === 2 ? 150 : 220);
  const down = number === 2 ? 0 : number === 3 ? 118 : 128;
  const first = number === 2 ? Math.PI : -Math.PI / 2;
  const all = Array.from({length: number}, (_, i) => first + (i * 2 * Math.PI) / number).map((angle) => ({
    x: width / 2 + across * Math.cos(angle),
    y: down * Math.sin(angle),
  }));
  const top = Math.min(...all.map(({y}) => y));
  return all.map(({x, y}) => ({x, y: y - top + RADIUS + 14}));
}

export class Drawing {
  constructor() {
    this.element = svg('svg', {class: 'drawing', role: 'img'});
    this.shape = '';
    this.nodes = new Map();
  }

  build(ids, width) {
    this.shape = ids.join() + ':' + width;
    this.nodes.clear();
    const spots = places(ids.length, width);
    const height = Math.max(0, ...spots.map(({y}) => y)) + RADIUS + LABELS;
    this.element.setAttribute('viewBox', `0 0 ${width} ${height}`);
    this.element.setAttribute('height', height);
    const middle = spots.reduce((sum, {y}) => sum + y, 0) / (ids.length || 1); // a node that starts knows no members yet
    this.lines = svg('g');
    this.title = svg('text', {class: 'title', x: width / 2, y: middle - 2});
    this.subtitle = svg('text', {class: 'subtitle', x: width / 2, y: middle + 17});
    const circles = ids.map((id, i) => {
      const line = svg('line', {class: 'line'});
      this.lines.append(line);
      const parts = {
        ...spots[i],
        line,
        role: svg('text', {class: 'role', y: RADIUS + 21}),
        note: svg('text', {class: 'note', y: RADIUS + 38}),
      };
      parts.group = svg(
        'g',
        {class: 'node', transform: `translate(${spots[i].x} ${spots[i].y})`},
        svg('circle', {class: 'ring', r: RADIUS + 6}),
        svg('circle', {class: 'disc', r: RADIUS}),
        svg('text', {class: 'number', y: 8}, String(id)),
        parts.role,
        parts.note,
      );
      this.nodes.set(id, parts);
      return parts.group;
    });
    this.element.replaceChildren(this.lines, ...(ids.length > 2 ? [this.title, this.subtitle] : []), ...circles);
  }

  // `nodes`: [{id, kind, role, note, here}]; `kind` is leader, follower, gone or unknown. `busy`: entries are on their way.
  update({nodes, title, subtitle, busy, label}) {
    const width = Math.round(Math.max(300, Math.min(640, (this.element.parentElement?.clientWidth || 600) - 40)));
    const ids = nodes.map(({id}) => id);
    if (this.shape !== ids.join() + ':' + width) this.build(ids, width);
    const leader = this.nodes.get(nodes.find(({kind}) => kind === 'leader')?.id);
    for (const {id, kind, role, note, here} of nodes) {
      const parts = this.nodes.get(id);
      parts.group.setAttribute('class', `node ${kind}${here ? ' here' : ''}`);
      say(parts.role, role);
      say(parts.note, note);
      const joined = leader && parts !== leader;
      parts.line.setAttribute('class', !joined ? 'line none' : kind === 'follower' ? `line${busy ? ' busy' : ''}` : 'line cut');
      if (joined) {
        for (const [name, value] of Object.entries({x1: leader.x, y1: leader.y, x2: parts.x, y2: parts.y}))
          parts.line.setAttribute(name, value);
      }
    }
    say(this.title, title);
    say(this.subtitle, subtitle);
    this.element.setAttribute('aria-label', label);
  }
}
