// A list of the databases in which one is chosen. Only the user, or choose() on the user's behalf, changes the choice.
import {h, say} from './dom.js';
import {state} from './state.js';

export class DatabaseChoice {
  // `on_change(name)` is called when the user picks a database.
  constructor(attributes, on_change) {
    this.name = '';
    this.options = new Map(); // by name
    this.element = h('select', {
      ...attributes,
      onchange: () => {
        this.name = this.element.value;
        on_change(this.name);
      },
      onblur: () => this.update(),
    });
  }

  choose(name) {
    this.name = name;
    this.update();
  }

  // The chosen database stays in the list when it does not exist.
  update() {
    const {databases} = state;
    const in_use = document.activeElement === this.element;
    if (this.shown?.databases === databases && this.shown.name === this.name && this.shown.in_use === in_use) return;
    this.shown = {databases, name: this.name, in_use};
    // While the list has the focus it may be open. Then no entry moves or goes, and new ones come last.
    const before = [...this.options.keys()];
    const wanted = [...new Set([...databases, this.name])].sort();
    const names = in_use ? [...new Set([...before, ...wanted])] : wanted;
    if (!before.every((name, i) => name === names[i])) {
      this.options.clear();
      this.element.replaceChildren();
    }
    for (const name of names) {
      if (!this.options.has(name)) this.options.set(name, this.element.appendChild(h('option', {value: name})));
      say(this.options.get(name), databases.has(name) ? name : `${name} (does not exist)`);
    }
    if (this.element.value !== this.name) this.element.value = this.name;
  }
}
