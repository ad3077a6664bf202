// What a leader knows about one other member: up to where the logs are equal, what is
// on its way to the member, and how it gets entries (probe, replicate, snapshot). Value
// type of Core::State; callers: replication.cc, read_index.cc, election.cc. Loop lane.
//
//            accepted reply                          next at or below the floor
//   probe ------------------> replicate        any -----------------------------> snapshot
//     ^ rejection, peer_down      |                                                  |
//     +---------------------------+            replicate <---------------------------+ match at or past the floor
//     +------------------------------------------------------------------------------+ transfer failed
#pragma once

#include <cstdint>
#include <deque>

#include "base/ids.h"

namespace raft {

enum class ProgressState : std::uint8_t {
  kProbe,      // match unknown: one append at a time; the next one after its answer, or after a heartbeat's
  kReplicate,  // match known: appends are sent without waiting for answers
  kSnapshot,  // the log lacks what the member needs, or a snapshot is cheaper: it gets no entries until it has caught up
};
const char* to_string(ProgressState state);

struct Progress {
  struct Inflight {
    base::Index last;   // of the AppendRequest
    std::size_t bytes;  // payload bytes
  };

  ProgressState state = ProgressState::kProbe;
  base::Index match;          // equal to ours and durable there, up to here
  base::Index next;           // the next entry to send; always > match
  base::Index durable;        // what the member said is durable there (may be another log than ours)
  bool probe_sent = false;    // kProbe: paused
  bool snapshot_due = false;  // kSnapshot: tell the member (again) that it needs one
  bool check_due = false;     // kReplicate: ask with an empty append whether everything sent has arrived
  bool down = false;          // the transport has no connection to it
  bool departing = false;     // no longer in the configuration: gets entries until it knows that
  bool disk_stalled = false;  // by its last heartbeat reply
  bool disk_full = false;     // likewise
  bool in_sync = false;       // commits wait for this mirror (mirror.cc)
  std::deque<Inflight> inflight;
  std::size_t inflight_bytes = 0;
  base::Index snapshot_floor;     // kSnapshot: what it must reach
  base::Index commit_sent;        // the highest commit index that was sent, also as a conditional one
  base::Index awaited;            // somebody on the member waits for the commit of this entry (conditional_commit.cc)
  base::Index heartbeat_match;    // match when the last heartbeat reply came
  std::uint64_t round = 0;        // the highest round echoed
  std::uint64_t heard = 0;        // tick of the last message in this term
  std::uint64_t mirrored_at = 0;  // tick at which it last acknowledged entries, or had all
  std::uint64_t campaigned = 0;   // tick of its last request for a vote
  std::uint64_t departed = 0;     // tick at which it left the configuration
  std::uint64_t read_token = 0;   // the LogRead under way for it; 0 = none
  int snapshots_failed = 0;       // snapshots that it failed to install while the log was an alternative

  void become_probe(base::Index from);
  void become_replicate();
  void become_snapshot(base::Index floor);
  // The member has everything up to `index`, durably. False: nothing new.
  bool advance(base::Index index);
  void sent(base::Index last, std::size_t bytes);
};

}  // namespace raft
