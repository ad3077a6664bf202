// Questions that stand before everything else.
import {h} from './dom.js';

export const field = (label, control, ...more) => h('div', {class: 'field'}, h('label', {for: control.id}, label), control, more);

export const complaint = () => h('p', {class: 'error', role: 'alert', hidden: true});

export function complain(element, message) {
  element.textContent = message.replace(/^hiqlite: HQL_ARGUMENT: /, '');
  element.hidden = false;
}

// Shows a form; resolves to what `answer(signal)` gives when the form is sent, or to null when it is left. `answer` may throw an Error: it is shown,
// and the form stays, or comes back if it was left meanwhile. `signal` tells that it was left. `target` (dom.js) stands beside the button,
// and `progress` above it. `leave` names the other button.
export function form({title, body, action, leave = 'Cancel', target, progress, grave = false, wide = false, error = complaint(), answer = () => true}) {
  return new Promise((resolve) => {
    let running = null; // an AbortController while `answer` runs
    const send = h('button', {class: grave ? 'grave' : 'main'}, action);
    const cancel = h('button', {type: 'button', onclick: () => dialog.close()}, leave);
    const end = (result) => {
      dialog.close();
      dialog.remove();
      resolve(result);
    };
    async function submit(event) {
      event.preventDefault();
      if (running) return;
      running = new AbortController();
      send.disabled = true;
      error.hidden = true;
      try {
        end(await answer(running.signal));
      } catch (failure) {
        if (failure === running.signal.reason) return end(null);
        if (!dialog.open) dialog.showModal();
        complain(error, failure.message);
      }
      running = null;
      send.disabled = false;
    }
    const dialog = h(
      'dialog',
      {class: wide && 'large', 'aria-labelledby': 'dialog-title', onclose: () => (running ? running.abort() : dialog.open || end(null))},
      h(
        'form',
        {method: 'dialog', onsubmit: submit},
        h('h2', {id: 'dialog-title'}, title),
        body,
        h('div', {class: 'foot stack'}, error, progress, h('div', {class: 'buttons'}, cancel, send, target)),
      ),
    );
    document.body.append(dialog);
    dialog.showModal();
    dialog.querySelector('[autofocus]')?.select();
  });
}

export const confirm = (title, text, action, options = {}) =>
  form({title, action, body: [h('p', {}, text), options.code && h('pre', {class: 'code', tabindex: 0}, options.code)], ...options});
