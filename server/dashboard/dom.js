// Small helpers to make elements and to write numbers. No markup is ever parsed, so no value of a database can become code.

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
  return element;
}

// h('button', {class: 'main', onclick: run}, 'Run')
export const h = (name, attributes = {}, ...children) => fill(document.createElement(name), attributes, children);
export const svg = (name, attributes = {}, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children);

// Names what a button acts on, beside that button: target('in', 'shop.db').
export const target = (preposition, name) => h('span', {class: 'target'}, `${preposition} `, h('strong', {}, name));

export const warning = (text) => h('p', {class: 'warning'}, text);

// Changes the text only when it differs, so that a screen reader does not read it again.
export function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// A text stands for an integer that a number cannot hold (api.js).
export const count = (number) => (typeof number === 'string' ? BigInt(number) : number).toLocaleString('en');
export const plural = (number, one, many = one + 's') => `${count(number)} ${Number(number) === 1 ? one : many}`;

export function bytes(number) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; number >= 1024 && unit < units.length - 1; ++unit) number /= 1024;
  return `${unit === 0 || number >= 100 ? Math.round(number) : number.toFixed(1)} ${units[unit]}`;
}

export function duration(ms) {
  if (ms < 1) return `${Math.max(1, Math.round(ms * 1000))} µs`;
  if (ms < 1000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
  if (ms < 60000) return `${Math.floor(ms / 1000)} s`;
  return ms < 3600000 ? `${Math.floor(ms / 60000)} min` : `${Math.floor(ms / 3600000)} h`;
}
