// The view "Cluster": how it is, in a sentence and a picture; the nodes; what happened lately.
import {add_node} from './add_node.js';
import {ask, read} from './api.js';
import {BackupButton} from './backup.js';
import {confirm} from './dialogs.js';
import {bytes, count, duration, h, plural, say} from './dom.js';
import {Drawing} from './drawing.js';
import {snapshot_error, Snapshots} from './snapshots.js';
import {blocked_writers, look, may, state} from './state.js';

const SOON = 100; // ms
const clock = (time) => new Date(time).toLocaleTimeString('en-GB');
// The page of another node. It says where one comes from, for the case that it has to ask for a login.
export const page_of = (address) => `${location.protocol}//${address}/dashboard/?from=${state.status.node_id}`;

// The last change of the leader that this page has seen.
function takeover() {
  const {from, to, time} = state.takeover || {};
  return time ? ` At ${clock(time)} node ${to} took over as leader from node ${from}.` : '';
}

// {mood, title, text}: good, warn or bad; what is the case, and what it means.
function verdict(status) {
  const {reachable, needed, voters} = status.quorum;
  const leader = status.members.find(({id}) => id === status.leader_id);
  const leader_gone = leader && !leader.reachable && leader.id !== status.node_id;
  if (state.silent_since)
    return {
      mood: 'warn',
      title: `Nothing new since ${clock(state.silent_since)}`,
      text: `This is what node ${status.node_id} has said before.`,
    };
  if (status.state === 'waiting_for_nodes')
    return {
      mood: 'warn',
      title: 'Waiting for the other nodes',
      text: snapshot_error(status) || `Missing: ${status.missing.join(', ')}. The cluster forms when all have started.`,
    };
  if (status.state === 'copying')
    return {
      mood: 'warn',
      title: `Node ${status.node_id} is receiving a snapshot`,
      text: status.last_error || 'It serves clients when it has caught up. A restart keeps what it has received.',
    };
  if (reachable < needed)
    return {
      mood: 'bad',
      title: 'No quorum: nothing can be written',
      text: `Of ${voters} voters node ${status.node_id} reaches ${reachable}, itself included; a write needs ${needed}. Start a missing node.`,
    };
  if (!status.leader_id || leader_gone)
    return {mood: 'warn', title: 'Electing a leader', text: 'Writes wait for it and go on by themselves. Reads are not affected.'};
  const stopped = status.databases.filter(({state}) => ['diverged', 'foreign_write', 'ahead_of_log'].includes(state));
  if (stopped.length > 0)
    return {mood: 'bad', title: `A database has stopped: ${stopped[0].name}`, text: status.last_error || `It is ${stopped[0].state}.`};
  if (status.state !== 'healthy')
    return {mood: 'warn', title: `Node ${status.node_id} is ${status.state.replaceAll('_', ' ')}`, text: status.last_error};
  if (status.backup?.restoring)
    return {mood: 'warn', title: 'Clients wait for a restore or an import', text: status.backup.running || 'Nothing can be read or written yet.'};
  const blocked = blocked_writers();
  if (blocked) return {mood: 'warn', title: 'Writers are blocked', text: `A transaction on node ${blocked.node} keeps a write lock. Reads go on.`};
  const links = (status.missing_links ?? []).map(([one, other]) => `Nodes ${one} and ${other} do not reach each other.`).join(' ');
  if (links) {
    const title = status.survives > 0 ? 'Healthy, but links are missing' : 'Healthy, but no further node may fail';
    return {mood: 'warn', title, text: `${links} Open their Raft ports.`};
  }
  if (voters === 1 && status.copies > 1)
    return {mood: 'good', title: 'Healthy', text: `Two nodes have each write, but only node ${status.leader_id} votes: without it, there is no service.`};
  if (status.warnings?.some(({kind}) => kind === 'one_copy'))
    return {mood: 'warn', title: 'Healthy, but with one copy', text: `Only node ${status.leader_id} has the latest writes. Start the other node.`};
  if (voters === 1) return {mood: 'good', title: 'Healthy', text: 'One node alone: without it, there is no service.'};
  if (status.survives === 0)
    return {
      mood: 'warn',
      title: 'Healthy, but no further node may fail',
      text: `Writes stop with the next loss. Start the missing nodes.${takeover()}`,
    };
  return {
    mood: 'good',
    title: 'Healthy',
    text: `${status.survives === 1 ? 'One node' : count(status.survives) + ' nodes'} may fail, and everything goes on.${takeover()}`,
  };
}

// A new node learns the members from its snapshot. Until then it knows only the sender and itself.
function members_of({members, copying}) {
  if (members.length > 0 || !copying) return members;
  return [
    {id: copying.from, role: 'voter', reachable: true},
    {id: copying.to, role: 'learner', reachable: true},
  ];
}

function node_of(status, member) {
  const here = member.id === status.node_id;
  const lag = member.lag_entries ?? undefined;
  const node = {id: member.id, here, kind: 'follower', role: member.role === 'voter' ? 'follower' : 'learner', lag};
  if (state.silent_since) return {...node, kind: 'unknown', role: here ? 'no answer' : 'not known', note: '', lag: undefined};
  if (!here && !member.reachable) {
    const since = Date.now() - (state.gone_since.get(member.id) || Date.now());
    return {...node, kind: 'gone', role: 'unreachable', note: since >= 1000 ? `for ${duration(since)}` : 'just now', lag: undefined};
  }
  if (member.id === status.leader_id) return {...node, kind: 'leader', role: 'leader', note: '', lag: 0};
  if (here && status.role === 'candidate') node.role = 'candidate';
  if ([status.copying, ...status.sending].some((transfer) => transfer?.to === member.id)) return {...node, note: 'receives a snapshot'};
  const known = status.leader_id && lag !== undefined;
  // Entries that are on their way are no lag.
  node.note = !known ? '' : lag === 0 || (member.lag_ms ?? SOON) < SOON ? 'up to date' : `${plural(lag, 'entry', 'entries')} behind`;
  return node;
}

async function hand_over(id) {
  const done = await confirm(
    `Make node ${id} the leader?`,
    'Writes wait for a moment and then go on by themselves. Nothing is lost.',
    `Transfer leadership to node ${id}`,
    {
      answer: () => ask('leader', {body: JSON.stringify({id: String(id)}), timeout: 15000}),
    },
  );
  if (done) look();
}

async function remove(id) {
  const done = await confirm(
    `Remove node ${id} from the cluster?`,
    'It stops taking part and keeps its files. A new node joins with: hiqlite join HOST:PORT -c node.toml',
    `Remove node ${id}`,
    {
      grave: true,
      answer: () => ask('remove', {method: 'DELETE', body: JSON.stringify({id: String(id)}), timeout: 30000}),
    },
  );
  if (done !== null) look();
}

function lag_text({kind, lag}, {lag_ms: ms}) {
  if (kind === 'leader') return 'none';
  if (lag === undefined || ms === null) return '–';
  return `${plural(lag, 'entry', 'entries')}, ${duration(ms)}`;
}

// With the short form of its commit. An older node names none.
function version_text({version, build_commit}) {
  if (!version) return '–';
  return build_commit ? `${version} (${build_commit.replace(/^([0-9a-f]{8})[0-9a-f]+/, '$1')})` : version;
}

// A node in the table. Its elements stay: a button that changes while it is pressed does nothing.
class Line {
  constructor(id) {
    this.here = h('span', {class: 'tag'}, 'this page');
    this.dot = h('span');
    this.role = h('span');
    this.lag = h('td', {class: 'wraps', title: 'Entries of the log that cannot be read there yet, and how old the data is that can'});
    this.disk = h('td', {class: 'wraps', title: 'What this node takes of its disk, and what is left'});
    this.version = h('td', {class: 'wraps version'});
    this.link = h('a');
    this.peer = h('td', {class: 'mono'});
    this.lead = h('button', {class: 'small', onclick: () => hand_over(id)}, `Make ${id} leader`);
    this.remove = h('button', {class: 'small', onclick: () => remove(id)}, `Remove ${id}`);
    this.element = h(
      'tr',
      {},
      h('th', {scope: 'row'}, String(id), this.here),
      h('td', {}, this.dot, this.role),
      this.lag,
      this.disk,
      this.version,
      h('td', {class: 'mono'}, this.link),
      this.peer,
      h('td', {class: 'end'}, this.lead, ' ', this.remove),
    );
  }

  update(status, node, member) {
    const address = node.here ? status.api_addr : member.api_addr;
    this.element.className = node.kind;
    this.here.hidden = !node.here;
    this.dot.className = `dot ${node.kind}`;
    say(this.role, node.role);
    const gone = ['gone', 'unknown'].includes(node.kind);
    say(this.lag, lag_text(node, member));
    say(this.disk, gone || !member.disk_free_bytes ? '–' : `${bytes(member.disk_used_bytes)}, ${bytes(member.disk_free_bytes)} free`);
    say(this.version, gone ? '–' : version_text(member));
    this.version.title = !gone && member.build_commit ? `Commit ${member.build_commit}` : '';
    say(this.link, address || 'none');
    if (address && !node.here) this.link.href = page_of(address);
    else this.link.removeAttribute('href');
    say(this.peer, member.raft_addr || '–');
    this.remove.hidden = !(may('remove') && node.kind !== 'leader' && status.members.length > 1 && status.leader_id);
    this.lead.hidden = !(may('leader-ops') && node.kind === 'follower' && member.role === 'voter' && status.leader_id);
  }
}

function utc(time) {
  return `${time.slice(0, 10)} ${time.slice(11, 19)} UTC`;
}

function restorable({restorable_time: time, restorable_lag_ms: lag}) {
  if (!time) return 'nothing now';
  if (lag === null) return utc(time);
  return `${utc(time)}, ${lag === 0 ? 'every commit' : `${duration(lag)} behind`}`;
}

// Of the node that this page comes from. `run`: that of the button, which shows its own progress.
function backups_of({backup}, run) {
  if (!backup) return {};
  const time = backup.last?.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d).*/, '$1-$2-$3 $4:$5 UTC');
  const last = (run.state !== 'running' && backup.running) || time;
  return {
    ...(last ? {'Last backup here': last} : {}),
    ...(backup.restorable_time || backup.error ? {'Restorable to': restorable(backup)} : {}),
    ...(backup.verified_time ? {'Last verified here': utc(backup.verified_time)} : {}),
  };
}

const warning_line = ({kind}) => h('p', {class: 'warning'}, h('span'), kind === 'blocked_writers' && h('a', {href: '#/activity'}, 'Show the activity'));

export class ClusterView {
  constructor() {
    this.drawing = new Drawing();
    this.headline = h('h1');
    this.sentence = h('p');
    this.verdict = h('div', {class: 'verdict', role: 'status'}, this.headline, this.sentence);
    this.alarm = h('p', {class: 'error wide backup-alarm', role: 'alert', hidden: true});
    this.warnings = h('div', {class: 'warnings stack wide', role: 'status', hidden: true});
    this.snapshots = new Snapshots();
    this.backup = new BackupButton();
    this.facts = h('dl', {class: 'facts'});
    this.rows = h('tbody');
    this.add = h('button', {class: 'small add', hidden: true, onclick: add_node}, 'Add a node');
    this.events = h('ol', {class: 'events'});
    this.events_seen = -1;
    this.element = h(
      'div',
      {class: 'cluster'},
      this.verdict,
      this.alarm,
      this.warnings,
      this.snapshots.element,
      h('section', {class: 'card picture', 'aria-label': 'Picture'}, this.drawing.element),
      h('section', {class: 'card', 'aria-label': 'Numbers'}, this.facts, this.backup.element),
      h(
        'section',
        {class: 'card wide'},
        h('h2', {}, 'Nodes', this.add),
        h(
          'div',
          {class: 'scroll'},
          h(
            'table',
            {class: 'plain members'},
            h(
              'thead',
              {},
              h(
                'tr',
                {},
                ['Node', 'Role', 'Lag', 'Disk', 'Version', 'HTTP address', 'Raft address'].map((title) => h('th', {scope: 'col'}, title)),
                h('td'),
              ),
            ),
            this.rows,
          ),
        ),
      ),
      h('section', {class: 'card wide'}, h('h2', {}, 'Events'), this.events),
    );
  }

  update() {
    const {status, speed} = state;
    if (!status) return;
    const {mood, title, text} = verdict(status);
    this.verdict.className = `verdict ${mood}`;
    say(this.headline, title);
    say(this.sentence, text);
    this.alarm.hidden = !status.backup?.error;
    say(this.alarm, `Backup alarm: ${status.backup?.error}`);
    this.show_warnings(status);
    this.snapshots.update(status);
    this.backup.update();
    const nodes = members_of(status).map((member) => node_of(status, member)).sort((a, b) => a.id - b.id);
    this.drawing.update({
      nodes,
      title: nodes.some(({kind}) => kind === 'leader') ? `term ${count(status.term)}` : state.silent_since ? '' : 'no leader',
      subtitle: state.silent_since ? '' : `entry ${count(status.commit_index)}`,
      busy: speed.busy,
      label: `${title}. ` + nodes.map(({id, role, note}) => `Node ${id}: ${role} ${note}`).join('; '),
    });
    this.show_facts(
      status,
      nodes.find(({kind}) => kind === 'leader'),
    );
    this.show_rows(status, nodes);
    if (!state.silent_since) this.show_events();
  }

  // The elements stay while only the figures in the texts change.
  show_warnings(status) {
    const warnings = status.warnings.filter(({kind, node}) => kind !== 'backup_fails' || node !== status.node_id); // the alarm says more
    const kinds = warnings.map(({kind}) => kind).join();
    if (this.kinds_shown !== kinds) this.warnings.replaceChildren(...warnings.map(warning_line));
    this.kinds_shown = kinds;
    this.warnings.hidden = warnings.length === 0;
    warnings.forEach(({text}, i) => say(this.warnings.children[i].firstChild, `${text[0].toUpperCase()}${text.slice(1)}. `));
  }

  show_facts(status, leader) {
    const facts = {
      Leader: leader ? `node ${leader.id}` : state.silent_since ? 'not known' : 'none',
      Term: count(status.term),
      'Failure tolerance': status.survives > 0 ? plural(status.survives, 'node') : 'none',
      'Last log index': count(status.commit_index),
      'Write rate': `${count(Math.round(state.speed.transactions))} transactions/s`,
      'Log on disk': bytes(status.log_bytes),
      'Acknowledged means': status.acknowledged,
      ...backups_of(status, this.backup.run),
    };
    const text = JSON.stringify(facts);
    if (this.facts_shown === text) return;
    this.facts_shown = text;
    this.facts.replaceChildren(...Object.entries(facts).map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));
  }

  show_rows(status, nodes) {
    this.add.hidden = !may('remove');
    const ids = nodes.map(({id}) => id).join();
    if (this.ids !== ids) {
      this.ids = ids;
      this.lines = new Map(nodes.map(({id}) => [id, new Line(id)]));
      this.rows.replaceChildren(...[...this.lines.values()].map(({element}) => element));
    }
    for (const node of nodes)
      this.lines.get(node.id).update(
        status,
        node,
        members_of(status).find(({id}) => id === node.id),
      );
  }

  async show_events() {
    if (this.loading) return;
    this.loading = true;
    try {
      const [events] = await read('', {sql: 'SELECT sequence, time_ms, kind, text FROM hql_events() ORDER BY sequence DESC LIMIT 12'});
      if (events.length > 0 && events[0][0] !== this.events_seen) {
        this.events_seen = events[0][0];
        this.events.replaceChildren(
          ...events.map(([, time, kind, text]) => {
            const date = new Date(time);
            return h(
              'li',
              {},
              h('time', {datetime: date.toISOString(), title: date.toLocaleString()}, clock(time)),
              h('span', {class: 'kind'}, kind.replaceAll('_', ' ')),
              h('span', {}, text),
            );
          }),
        );
      }
    } catch {
      /* the next second asks again */
    }
    this.loading = false;
  }
}
