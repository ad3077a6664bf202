/* A model of the conditional commit (raft/conditional_commit.cc) beside elections, crashes, a change of members and linearizable reads.
 * test_model.py runs it with spin, and once for each mutant: a macro NO_... that removes one safeguard.
 *
 * Messages are not queued. What a leader or a follower has said in a term stays in an array, and its receiver acts on it at any later time, on a
 * part of it, or never. That covers lost, late, repeated and reordered messages. An election is one step; a lost one is `hear_term`.
 *
 * Bounds: NODES, TERMS, LENGTH (of a log). An election beyond them is checked, and changes nothing.
 * With three nodes all vote. With four, node 1 is a learner that may replace voter 3.
 */
#if NODES == 3
#define OLD 7
#define NEW 7
#else
#define OLD 13
#define NEW 7
#endif
#define JOINT 1
#define DONE 2

/* Each log is a prefix of the log of some term's leader. An entry is 4 * its term + the configuration from there on: 0, JOINT or DONE. */
byte entries[(TERMS + 1) * (LENGTH + 1)];
#define entry(t, i) entries[(t) * (LENGTH + 1) + (i)]
byte length[TERMS + 1];
byte newest;  /* the highest term */

byte term[NODES];
byte source[NODES];  /* the term of its last entry: its log is `last` entries of the log of this term */
byte last[NODES];
byte durable[NODES];
bool leads[NODES];
byte commit[NODES];   /* of a leader */
byte noticed[NODES];  /* of a leader: the highest conditional commit that it has sent */
#define term_at(n, i) (entry(source[n], i) / 4)
#define members(n) (entry(source[n], last[n]) % 4)
#define changes(n) (members(n) == JOINT || members(n) != entry(source[n], commit[n]) % 4)

byte acks[(TERMS + 1) * NODES];
byte notices[(TERMS + 1) * NODES];
#define ack(t, n) acks[(t) * NODES + (n)]
#define notice(t, n) notices[(t) * NODES + (n)]

/* What anybody has committed: `chosen` entries of the log of term `chosen_in`. */
byte chosen, chosen_in;

#define has(set, n) (((set) >> (n)) & 1)
#define count(set) (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3))
#define quorum(n, set) ((members(n) == DONE || count((set) & OLD) >= 2) && (members(n) == 0 || count((set) & NEW) >= 2))
#define votes(n, m) has((members(n) == 0 -> OLD : NEW), m)
#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))

hidden byte i, j, k, set;

inline choose(n, index) {
  assert(entry(source[n], min(index, chosen)) == entry(chosen_in, min(index, chosen)));  /* one history */
  if
  :: index > chosen -> chosen = index; chosen_in = term_at(n, index)
  :: else
  fi
}

inline append(n, configuration) {
  last[n]++;
  length[term[n]] = last[n];
  entry(term[n], last[n]) = 4 * term[n] + configuration
}

/* It also forgets what can have no effect any more, which keeps the number of states small. */
inline follow(n, t) {
  for (j : 0 .. NODES - 1) {
    if
    :: leads[n] -> ack(term[n], j) = 0
    :: else
    fi
  }
#ifndef NO_END_WITH_TERM
  for (j : 1 .. TERMS) { notice(j, n) = (j < t -> 0 : notice(j, n)) }
#endif
  term[n] = t; leads[n] = false; commit[n] = 0; noticed[n] = 0
}

#define as_fresh(n, m) (term_at(n, last[n]) > term_at(m, last[m]) || (term_at(n, last[n]) == term_at(m, last[m]) && last[n] >= last[m]))
#define grants(n, voters, m) (!has(voters, m) || as_fresh(n, (m) % NODES))

/* Node 0 leads the first term. A vote leaves after the sync of the voter's log. `knows`: the candidate has heard of everything that is committed. */
#define elect(n, voters, knows) d_step { \
  (newest > 0 || n == 0) && !leads[n] && (voters) < (1 << NODES) && has(voters, n) && quorum(n, voters) && \
      grants(n, voters, 0) && grants(n, voters, 1) && grants(n, voters, 2) && grants(n, voters, 3) -> elected(n, voters, knows) }
inline win(n, voters, knows) {
  newest++;
  for (i : 0 .. NODES - 1) {
    if
    :: has(voters, i) -> follow(i, newest); durable[i] = last[i]
    :: else
    fi
  }
  for (i : 1 .. last[n]) { entry(newest, i) = entry(source[n], i) }
  source[n] = newest;
  leads[n] = true;
  commit[n] = (knows -> chosen : 0);
  k = members(n);
  append(n, k)
}
inline elected(n, voters, knows) {
  assert(last[n] >= chosen && entry(source[n], chosen) == entry(chosen_in, chosen));  /* leader completeness */
  if
  :: newest < TERMS && last[n] < LENGTH -> win(n, voters, knows)
  :: else
  fi
}

/* The next entry of term t's leader that node n lacks. It may replace a suffix. */
inline receive(n, t) {
  follow(n, t);
  k = 0;
  do
  :: k < last[n] && k < length[t] && entry(source[n], k + 1) == entry(t, k + 1) -> k++
  :: else -> break
  od;
  if
  :: k < length[t] -> source[n] = entry(t, k + 1) / 4; last[n] = k + 1; durable[n] = min(durable[n], k)
  :: else
  fi
}

#define leads_in(m, t) (leads[(m) % NODES] && term[(m) % NODES] == (t))
#define is_led(t) (leads_in(0, t) || leads_in(1, t) || leads_in(2, t) || leads_in(3, t))
inline sync(n) {
  durable[n] = last[n];
  if
  :: source[n] == term[n] && is_led(term[n]) -> ack(term[n], n) = last[n]
  :: else
  fi
}

/* Raft's own rule. */
inline commit_at(n, index) {
  set = 0;
  for (i : 0 .. NODES - 1) { set = set | ((ack(term[n], i) >= index) << i) }
  if
  :: quorum(n, set) -> commit[n] = index; choose(n, index)
  :: else
  fi
}

#ifdef NO_LEADER_SYNC
#define leader_has(n) last[n]
#else
#define leader_has(n) durable[n]
#endif
#ifdef NO_VOTER_CHECK
#define are_quorum(n, m) true
#else
#define are_quorum(n, m) (votes(n, n) && votes(n, m))
#endif
#ifdef NO_PAUSE_IN_CHANGE
#define pauses(n) false
#else
#define pauses(n) changes(n)
#endif
/* To all that may get one. A follower that ignores its notice is as good as one that got none. */
inline send_notices(n) {
  for (i : 0 .. NODES - 1) {
    if
    :: i != n && are_quorum(n, i) && leader_has(n) > max(commit[n], notice(term[n], i)) ->
       noticed[n] = max(noticed[n], leader_has(n));
       notice(term[n], i) = (term[i] <= term[n] -> leader_has(n) : notice(term[n], i))
    :: else
    fi
  }
}

#ifdef NO_FOLLOWER_SYNC
#define follower_has(n) last[n]
#else
#define follower_has(n) durable[n]
#endif
#ifdef NO_ENTRY_TERM_CHECK
#define fits(n, index) (entry(source[n], index) == entry(term[n], index))
#else
#define fits(n, index) (term_at(n, index) == term[n])
#endif
#ifdef NO_END_WITH_TERM
#define heard(n) max(notice(term[n], n), notice(term[n] - 1, n))
#else
#define heard(n) notice(term[n], n)
#endif
#define take_notice(n, index) d_step { \
  !leads[n] && term[n] > 0 && (index) <= min(heard(n), follower_has(n)) && fits(n, index) -> choose(n, index) }

#ifdef NO_READ_COVER
#define read_index(n) commit[n]
#else
#define read_index(n) max(commit[n], noticed[n])
#endif
#ifdef NO_READ_WAIT
#define answers(n) true
#else
#define answers(n) (commit[n] >= read_index(n))
#endif
#ifdef NO_ASKER_TERM
#define asks(n, m) true
#else
#define asks(n, m) (term[m] <= term[n])
#endif
/* A round that begins now can succeed only if a quorum has no later term yet. A follower that is a quorum with the leader needs no round. */
inline read(n) {
  for (i : 0 .. NODES - 1) { assert(i == n || !are_quorum(n, i) || pauses(n) || !asks(n, i) || read_index(n) >= chosen) }
  set = 0;
  for (i : 0 .. NODES - 1) { set = set | ((term[i] <= term[n]) << i) }
  assert(!quorum(n, set) || read_index(n) >= chosen);  /* linearizable */
  assert(!answers(n) || read_index(n) <= chosen)       /* the reader does not wait for an entry that may never come */
}

inline crash(n) {
  last[n] = durable[n];
  source[n] = term_at(n, last[n]);
  follow(n, term[n])
}

#define commit_step(n, index) d_step { leads[n] && commit[n] < (index) && (index) <= last[n] && term_at(n, index) == term[n] -> commit_at(n, index) }
#define receive_step(n, t) d_step { (t) <= newest && term[n] <= (t) && !(leads[n] && term[n] == (t)) -> receive(n, t) }
#define settled(n) (leads[n] && term_at(n, commit[n]) == term[n])

active [NODES] proctype node() {
  do
  :: elect(_pid, 3, 0) :: elect(_pid, 5, 0) :: elect(_pid, 6, 0) :: elect(_pid, 9, 0) :: elect(_pid, 12, 0)
#if NODES == 4
  :: elect(_pid, 3, 1) :: elect(_pid, 5, 1) :: elect(_pid, 6, 1) :: elect(_pid, 9, 1) :: elect(_pid, 12, 1)
  :: elect(_pid, 11, 0) :: elect(_pid, 14, 0) :: elect(_pid, 11, 1) :: elect(_pid, 14, 1)
  :: d_step { settled(_pid) && last[_pid] < LENGTH && members(_pid) == 0 -> append(_pid, JOINT) }
  :: d_step { settled(_pid) && last[_pid] < LENGTH && members(_pid) == JOINT && entry(source[_pid], commit[_pid]) % 4 == JOINT -> append(_pid, DONE) }
#endif
  :: d_step { leads[_pid] && last[_pid] < LENGTH -> k = members(_pid); append(_pid, k) }
  :: receive_step(_pid, 1) :: receive_step(_pid, 2) :: receive_step(_pid, 3)
  :: d_step { durable[_pid] < last[_pid] -> sync(_pid) }
  :: commit_step(_pid, 1) :: commit_step(_pid, 2) :: commit_step(_pid, 3) :: commit_step(_pid, 4)
  :: d_step { leads[_pid] && !pauses(_pid) -> send_notices(_pid); skip }
  :: take_notice(_pid, 1) :: take_notice(_pid, 2) :: take_notice(_pid, 3) :: take_notice(_pid, 4)
  :: d_step { settled(_pid) -> read(_pid) }
  :: d_step { term[_pid] < newest -> follow(_pid, newest) }  /* hear_term */
  :: d_step { durable[_pid] < last[_pid] -> crash(_pid) }
  od
}
