// The page: login, the views by their address (#/cluster), and what stands above them.
import {ActivityView} from './activity.js';
import {ClusterView, page_of} from './cluster.js';
import {ConsoleView} from './console.js';
import {DataView} from './data.js';
import {LiveView} from './live.js';
import {TopicView} from './topic.js';
import {WRONG, get, log_in, log_out, onLogin} from './api.js';
import {duration, h, say} from './dom.js';
import {blocked_writers, follow, state} from './state.js';

const main = document.getElementById('main');
const banner = document.getElementById('banner');
const pill = document.getElementById('node');
const enter = h('button', {class: 'small', hidden: true, onclick: () => ask_for_login('')}, 'Log in');
const leave = h('button', {class: 'small', hidden: true, onclick: () => log_out().finally(() => location.reload())}, 'Log out');
pill.after(enter, leave);
const views = {
  cluster: new ClusterView(),
  data: new DataView(),
  sql: new ConsoleView(),
  activity: new ActivityView(),
  live: new LiveView(),
  topic: new TopicView(),
};
const BELONGS = {topic: 'live'}; // what the navigation shows
let view = null;

function show() {
  const [, name, ...rest] = location.hash.split('/').map(decodeURIComponent);
  const found = name in views ? name : 'cluster';
  if (view !== views[found]) view?.close?.();
  view = views[found];
  document.querySelectorAll('header nav a').forEach((link) => {
    if (link.getAttribute('href') === '#/' + (BELONGS[found] || found)) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  });
  document.title = `${found === 'sql' ? 'SQL' : found[0].toUpperCase() + found.slice(1)} · hiqlite`;
  if (main.firstChild !== view.element) main.replaceChildren(view.element);
  view.open?.(...rest);
  view.update();
}

// The node is silent: the others have this page too.
function show_silence() {
  const {status, silent_since} = state;
  banner.hidden = !silent_since;
  if (!silent_since) return banner.replaceChildren();
  if (!banner.firstChild) {
    const others = (status?.members || []).filter(({id, api_addr, reachable}) => id !== status.node_id && api_addr && reachable);
    const links = others.map(({id, api_addr}, i) => [i > 0 && ' or ', h('a', {href: page_of(api_addr) + location.hash}, `node ${id}`)]);
    banner.append(
      h(
        'p',
        {},
        h('strong', {}, status ? `Node ${status.node_id} does not answer.` : 'The node does not answer.'),
        ' This page goes on when it does. ',
        links.length > 0 && ['Look at the cluster from ', links, '.'],
        h('small', {'aria-hidden': 'true'}),
      ),
      h('p', {class: 'refusal'}),
    );
  }
  say(banner.querySelector('.refusal'), state.refusal);
  say(banner.querySelector('small'), duration(Date.now() - silent_since));
}

function update() {
  show_silence();
  const {status, silent_since} = state;
  if (status) {
    say(pill, silent_since ? `node ${status.node_id}: no answer` : `node ${status.node_id} · ${status.role}`);
    enter.hidden = status.http?.user.name !== '*';
    leave.hidden = ['*', 'nobody'].includes(status.http?.user.name);
    pill.title = `logged in as ${status.http?.user.name}`;
    const is_ready = status.state === 'healthy' && !status.backup?.restoring;
    pill.className = `pill ${silent_since ? 'bad' : is_ready && !blocked_writers() ? 'good' : 'warn'}`;
  }
  view.update();
}

async function start() {
  document.body.classList.remove('closed');
  window.addEventListener('hashchange', show);
  let first = true;
  await follow(() => {
    if (first && state.status) show();
    first = first && !state.status;
    if (view) update();
    else show_silence();
  });
}

// The browser shows no host what it has for another one.
function reason() {
  const from = new URLSearchParams(location.search).get('from');
  return from && h('p', {}, `Your login at node ${from} does not count at this address: log in once more.`);
}

function ask_for_login(why) {
  view?.close?.();
  window.removeEventListener('hashchange', show);
  document.body.classList.add('closed');
  banner.hidden = true;
  const error = h('p', {class: 'error', role: 'alert', hidden: !why}, why);
  const user = h('input', {id: 'user', name: 'username', autocomplete: 'username', spellcheck: 'false', autocapitalize: 'off'});
  const input = h('input', {id: 'secret', type: 'password', autocomplete: 'current-password', required: true});
  main.replaceChildren(
    h(
      'form',
      {
        class: 'card login',
        async onsubmit(event) {
          event.preventDefault();
          const name = user.value.trim();
          try {
            await log_in(name, name ? input.value : input.value.trim());
            await get('status', {quiet: true}); // not every user may see it
            history.replaceState(null, '', location.pathname + location.hash);
            start();
          } catch (failure) {
            error.textContent = failure.status === 401 ? WRONG : failure.message;
            error.hidden = false;
            input.select();
          }
        },
      },
      h('h1', {}, 'Log in'),
      reason(),
      h(
        'p',
        {class: 'soft'},
        `The node at ${location.host} wants a user and a password; or no user and its `,
        h('code', {}, 'secret_api'),
        ', which stands in its configuration.',
      ),
      h('label', {for: 'user'}, 'User'),
      user,
      h('label', {for: 'secret'}, 'Password or secret'),
      input,
      error,
      h('button', {class: 'main'}, 'Log in'),
    ),
  );
  user.focus();
}

onLogin((why) => document.body.classList.contains('closed') || ask_for_login(why));
start();
