// One topic: its messages as they come, and a message sent by hand. Its address is #/topic/<name>.
import {get, run} from './api.js';
import {count, h, plural, say, target} from './dom.js';
import {confined, may, state} from './state.js';
import {text} from './values.js';

const SHOWN = 500; // messages; older ones go
const AGAIN = 1000; // ms after a failure

export const topic_link = (name) => `#/topic/${encodeURIComponent(name)}`;

// For a topic that nobody has sent to yet, too.
export function open_topic() {
  const input = h('input', {'aria-label': 'Name of a topic', placeholder: 'name of a topic', autocomplete: 'off', spellcheck: 'false'});
  const open = (event) => {
    event.preventDefault();
    if (input.value) location.hash = topic_link(input.value);
  };
  return h('section', {class: 'card listen'}, h('h2', {}, 'Listen to a topic'), h('form', {class: 'line-form', onsubmit: open}, input, h('button', {}, 'Listen')));
}

function row({number, time_ms, payload, bytes}) {
  const time = new Date(time_ms);
  const shown = payload === null ? 'NULL' : typeof payload === 'object' ? `bytes (base64): ${payload.$blob}` : String(payload);
  return h(
    'tr',
    {},
    h('td', {class: 'integer'}, count(number)),
    h('td', {}, h('time', {datetime: time.toISOString()}, time.toLocaleTimeString('en-GB') + '.' + String(time_ms % 1000).padStart(3, '0'))),
    h('td', {class: `payload ${payload === null ? 'null' : ''}`}, shown, bytes && h('small', {}, ` … ${count(bytes)} bytes in all`)),
  );
}

const gap = (number) => h('tr', {class: 'gap'}, h('td', {colspan: 3}, `${plural(number, 'message')} were not heard here`));

export class TopicView {
  constructor() {
    this.title = h('h1');
    this.about = h('p', {class: 'soft', role: 'status'});
    this.body = h('tbody');
    this.input = h('input', {id: 'message', autocomplete: 'off', placeholder: 'a message'});
    this.error = h('p', {class: 'error', role: 'alert', hidden: true});
    this.target = h('span', {class: 'target'});
    this.form = h(
      'form',
      {class: 'line-form card', onsubmit: (event) => this.send(event)},
      h('label', {for: 'message', class: 'hidden'}, 'Message'),
      this.input,
      h('button', {class: 'main'}, 'Send'),
      this.target,
    );
    const head = ['Number', 'Time', 'Payload'].map((title) => h('th', {scope: 'col'}, title));
    this.element = h(
      'div',
      {class: 'topic'},
      h('div', {class: 'heading'}, h('a', {href: '#/live'}, '‹ Live'), this.title, this.about),
      this.form,
      this.error,
      h('div', {class: 'scroll rows', tabindex: 0}, h('table', {}, h('thead', {}, h('tr', {}, head)), this.body)),
    );
  }

  open(name = '') {
    if (this.name === name && this.listening) return;
    this.name = name;
    say(this.title, `Topic ${name}`);
    this.target.replaceChildren(target('to', name));
    this.body.replaceChildren();
    this.error.hidden = true;
    this.listen((this.listening = {name, last: 0}));
  }

  close() {
    this.listening = null;
  }

  update() {
    this.form.hidden = !may('execute') || confined();
  }

  // `mine` stays `this.listening` for as long as this topic is looked at.
  async listen(mine) {
    const path = `topics/${encodeURIComponent(mine.name)}`;
    for (let listener = ''; mine === this.listening;) {
      try {
        const answer = await get(listener ? `${path}?listener=${listener}` : path);
        if (mine !== this.listening) return;
        if (answer.listener) {
          if (mine.last && answer.last > mine.last) this.add([gap(answer.last - mine.last)]);
          listener = answer.listener;
          mine.last = answer.last;
          const before = mine.last ? `Message ${count(mine.last)} was the last` : 'There was no message';
          say(this.about, `${before} before this view opened. New ones appear at the top.`);
        }
        this.show(mine, answer.messages);
      } catch (failure) {
        if (failure.status === 401 || mine !== this.listening) return;
        if (failure.status !== 404) say(this.about, failure.message);
        if (failure.status === 403) return;
        listener = '';
        await new Promise((resolve) => setTimeout(resolve, AGAIN));
      }
    }
  }

  show(mine, messages) {
    const rows = [];
    for (const message of messages) {
      if (message.number > mine.last + 1) rows.push(gap(message.number - mine.last - 1));
      mine.last = message.number;
      rows.push(row(message));
    }
    this.add(rows);
  }

  add(rows) {
    this.body.prepend(...rows.slice(-SHOWN).reverse());
    while (this.body.children.length > SHOWN) this.body.lastChild.remove();
  }

  async send(event) {
    event.preventDefault();
    this.error.hidden = true;
    const {name} = this;
    const message = this.input.value;
    try {
      const database = state.status.databases[0]?.name;
      const [result] = await run('execute', database, [{sql: 'SELECT hql_notify(?, ?)', values: [text(name), text(message)]}]);
      if (result.error) throw new Error(result.error);
      if (name === this.name && message === this.input.value) this.input.value = '';
    } catch (failure) {
      say(this.error, `Topic ${name}: ${failure.message}`);
      this.error.hidden = false;
    }
  }
}
