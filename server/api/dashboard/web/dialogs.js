// Questions that stand before everything else.
import {h} from './dom.js';

// Shows a form; resolves to what `answer()` gives when the form is sent, or to null when it is left. `answer` may throw an Error: it is shown, and
// the form stays. `target` (dom.js) stands beside the button.
export function form({title, body, action, target, grave = false, answer = () => true}) {
  return new Promise((resolve) => {
    const error = h('p', {class: 'error', role: 'alert', hidden: true});
    const send = h('button', {class: grave ? 'grave' : 'main'}, action);
    const dialog = h(
      'dialog',
      {'aria-labelledby': 'dialog-title'},
      h(
        'form',
        {
          method: 'dialog',
          async onsubmit(event) {
            event.preventDefault();
            send.disabled = true;
            try {
              const result = await answer();
              dialog.returnValue = 'sent';
              resolve(result);
              dialog.close();
            } catch (failure) {
              error.textContent = failure.message;
              error.hidden = false;
            }
            send.disabled = false;
          },
        },
        h('h2', {id: 'dialog-title'}, title),
        body,
        error,
        h('div', {class: 'buttons'}, h('button', {type: 'button', onclick: () => dialog.close()}, 'Cancel'), send, target),
      ),
    );
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(null);
    });
    document.body.append(dialog);
    dialog.showModal();
    dialog.querySelector('[autofocus]')?.select();
  });
}

export const confirm = (title, text, action, options = {}) =>
  form({title, action, body: [h('p', {}, text), options.code && h('pre', {class: 'code', tabindex: 0}, options.code)], ...options});
