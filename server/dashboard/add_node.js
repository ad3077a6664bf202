// "Add a node": its configuration file, made from this node's settings. The page knows no secret and no path, so it marks their places.
import {confirm, form} from './dialogs.js';
import {h} from './dom.js';
import {state} from './state.js';

// Keys that describe one node, and say nothing about the next.
const OWN = [
  'node_id',
  'node_id_from',
  'nodes',
  'join',
  'learner_only',
  'data_dir',
  'listen_addr_raft',
  'listen_addr_api',
  'secrets_file',
  'backup_restore',
  'log_level',
  'log_format',
];

// What to fill in, where the value of this node will not do.
const FILES = {
  api_users_file: 'path of a copy of the users file',
  tls_ca: 'path of a copy of the CA file',
  tls_raft_cert: 'path of a certificate for the new host',
  tls_raft_key: 'path of its key',
  tls_api_cert: 'path of a certificate for the new host',
  tls_api_key: 'path of its key',
  tls_key_password: 'password of the new keys',
};

// A node refuses a file in which a <place> is left: it is not TOML, or not an address. So no hint can become a secret.
function file_of(id, {node_id, members, settings}) {
  const addresses = members.map((member) => member.raft_addr).filter(Boolean);
  const shared = settings.filter(({key}) => !OWN.includes(key));
  return [
    `node_id = ${id}`,
    `nodes = ["${id} <Raft host:port> <HTTP host:port>"]`,
    `join = [${addresses.map((address) => JSON.stringify(address)).join(', ')}]`,
    'data_dir = <path of an empty directory>',
    ...shared.map(({key, value}) => `${key} = ${value ?? `<${FILES[key] ?? `as on node ${node_id}`}>`}`),
    '',
  ].join('\n');
}

const marked = (file) => file.split(/(<.*?>)/).map((part, i) => (i % 2 === 1 ? h('mark', {}, part) : part));

export function add_node() {
  const {status} = state;
  const lacks = [
    !status.raft_addr && 'its addresses in nodes',
    !status.settings.some(({key}) => key === 'secret_raft') && 'a secret_raft',
  ].filter(Boolean);
  if (lacks.length > 0)
    return confirm('This node is alone', `Before another can join, give it ${lacks.join(' and ')} in its configuration, and restart it.`, 'Good');
  const id = Math.max(...status.members.map((member) => member.id)) + 1;
  const file = file_of(id, status);
  return form({
    title: `Add node ${id}`,
    action: 'Copy the file',
    body: [
      h('p', {}, `On the new machine, write this to node${id}.toml. Fill in the marked places; a text or a path needs "quotes".`),
      h('pre', {class: 'code file', tabindex: 0}, marked(file)),
      h('p', {}, 'Then start it. It gets a snapshot, and votes when it has caught up:'),
      h('pre', {class: 'code', tabindex: 0}, `hiqlite serve -c node${id}.toml`),
    ],
    async answer() {
      // A browser gives it only to pages that came by HTTPS, or from this machine.
      if (!navigator.clipboard) throw new Error('This browser lets the page copy nothing: mark the text, and copy it yourself.');
      await navigator.clipboard.writeText(file);
    },
  });
}
