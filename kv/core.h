// Core: one node of the leaderless key/value store: requests of this node's callers, frames of the others, comparisons. Pure: inputs in,
// frames and answers out; no thread, no clock, no lock. Callers: node/key_values.h, and the simulator of tests/kv.
//
// Order for the caller: set_time() before every other call; after each call take_answers() and take_frames(), and send what is there.
// Frames may be lost, doubled and late.
//
// How a write is kept: whoever is asked (any node) stamps it and sends it to all keepers of its key (kv/placement.h). It is acknowledged when
// `acks` of them have it. Three things bring it to the others: the first message, a read that meets an older version (read repair), and
// the comparison that every node does with every other in turn. What a node keeps only for others (hints: a keeper was away, or the members
// have changed) is fetched by them in such a comparison, and erased when all of them had one.
//
// A node is *whole* when it has compared with every other member since it started and since the members last changed. Only answers of whole nodes
// count for a read of several. So a node that lost its memory cannot outvote one that has the value.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "kv/clock.h"
#include "kv/message.h"
#include "kv/placement.h"
#include "kv/request.h"
#include "kv/store.h"

namespace kv {

struct Answer {
  Finish finish;  // as the caller gave it; not called by the core
  base::Result<Outcome> result;
};
struct OutFrame {
  base::NodeId to;
  base::Bytes bytes;
};

inline constexpr base::Micros kAskAgain = 100 * base::kMillisecond;
inline constexpr base::Micros kStartTime =
    3 * base::kSecond;  // for the others to connect: until then nobody counts as gone
inline constexpr base::Micros kCompareEvery = base::kSecond;  // with one peer after the other, when nothing differs

class Core {
 public:
  // `first_id`: random, so that late answers to a former life of this node match nothing.
  Core(base::NodeId self, std::uint64_t size_max, std::uint64_t first_id);

  void set_time(base::Micros now, base::Micros wall);
  void set_members(std::vector<Share> members);
  void peer_up(base::NodeId peer);
  void peer_down(base::NodeId peer);
  void receive(base::NodeId from, Frame frame);
  // About every tick_time().
  void tick();
  [[nodiscard]] base::Micros tick_time() const;

  // `value` is nothing: removes the key. Errors, in the answer: kNoQuorum, kWaitingForNodes: surely not written; kFull; kUnknownOutcome: too few
  // have it in time, but it may yet spread.
  void put(std::string key, std::optional<base::Value> value, const Options& options, Finish finish);
  // Errors: kNoQuorum; kTimeout: too few answered.
  void get(std::string key, const Options& options, Finish finish);
  void scan(std::string prefix, std::string after, std::size_t limit, Finish finish);
  // The quick way for a read of one copy. Nothing: this node must ask others. Null: there is none. The entry may be removed or expired.
  [[nodiscard]] std::optional<SharedEntry> find_here(std::string_view key, const Options& options) const;

  [[nodiscard]] std::vector<Answer> take_answers() { return std::exchange(answers_, {}); }
  [[nodiscard]] bool has_frames() const { return has_frames_; }
  // Whether they should leave at once. With many requests on their way it is better to wait for the next answer, which comes soon, and to
  // send more in one frame: a frame costs the processors of both nodes much more than a request.
  [[nodiscard]] bool should_send() const { return has_frames_ && 3 * unsent_ >= requests_.size(); }
  [[nodiscard]] std::vector<OutFrame> take_frames();
  // The node stops: every request that waits is answered with this.
  void abandon(const base::Error& why);

  // --- for a file (kv/file.h) ---
  // What it had at the last start. Before any other call. Returns for how many there is no memory.
  std::size_t restore(const std::vector<SharedEntry>& entries);
  void keep_changes(bool afresh) { store_.keep_changes(afresh); }
  [[nodiscard]] Changes take_changes() { return store_.take_changes(); }

  [[nodiscard]] Status status() const;
  [[nodiscard]] const Store& store() const { return store_; }
  [[nodiscard]] const Placement& placement() const { return placement_; }
  [[nodiscard]] bool whole() const { return whole_; }
  [[nodiscard]] std::uint64_t milliseconds() const { return clock_.milliseconds(); }

 private:
  // A complete comparison that this node did.
  struct Comparison {
    base::Micros began = -1;
    std::uint64_t settled_ms = 0;  // of the clock, at that time
  };
  struct Peer {
    bool up = false;
    base::Writer out;               // the frame that is being written; empty: nothing
    std::vector<base::Bytes> full;  // those before it
    base::Micros compared =
        -1;  // when the last complete comparison began that this node did with it; -1: none since the members changed
    Comparison kept;             // the last one after which it had time to write into its file what it got
    Comparison kept_next;        // the one that may be that next, when the connection holds
    base::Micros fetched = -1;   // when the last complete comparison began that it did with this node
    std::uint64_t fetching = 0;  // the session that it does now, and when it began
    base::Micros fetching_since = 0;
    base::Micros next_compare = 0;
    bool agrees = false;  // its list of members is the same
    base::Micros disagrees_since = -1;
  };
  // A keeper of a key, in a request.
  struct Keeper {
    base::NodeId id;
    Version version;  // read: what it has
    enum class State : std::uint8_t { kSilent, kAnswered, kCounts } state = State::kSilent;
  };
  struct Request {
    Finish finish;  // empty: it was answered, and goes on for those who have not
    bool writes = false;
    std::size_t needed = 0;
    base::Micros until = 0;
    base::Micros ask_again = 0;
    std::size_t slot = 0;
    int stamped_again = 0;
    SharedEntry entry;  // write: what is written. read: the newest so far, or null
    std::string key;    // read
    std::array<Keeper, kCopiesMax> keepers{};
    std::size_t keeper_count = 0;
    [[nodiscard]] std::span<Keeper> all() { return {keepers.data(), keeper_count}; }
  };
  struct Scanning {
    Finish finish;
    Scan scan;
    base::Micros until = 0;
    base::Micros ask_again = 0;
    std::map<base::NodeId, std::optional<ScanReply>> replies;
  };
  // The comparison that this node does.
  struct Session {
    base::NodeId with;
    std::uint64_t id = 0;
    base::Micros began = 0;
    std::uint64_t settled_ms = 0;  // of the clock, when it began
    base::Micros heard = 0;
    base::Micros sent = 0;
    std::uint32_t step = 0;
    std::vector<std::uint16_t> slots;  // that differ; the last ones come first
    std::size_t slot_count = 0;        // at the beginning
    std::size_t listed = 0;            // of them in the last message
    bool in_full = true;               // nothing was left out for lack of memory, or refused
    std::vector<SharedEntry> given;    // for the next message
    Message last;                      // sent again when no answer comes
    bool waits = false;                // for the next tick
  };

  // core.cc
  [[nodiscard]] bool is_member(base::NodeId id) const;
  [[nodiscard]] bool starts() const { return now_ - began_ < kStartTime; }
  Peer* up(base::NodeId id);
  void send(base::NodeId to, const Message& message);
  void send_write(base::NodeId to, std::uint64_t id, const Entry& entry);
  base::Writer* writer_to(base::NodeId to);
  Taken take(std::size_t slot, SharedEntry entry);
  Taken take_from(const SharedEntry& entry);
  void take_repair(const SharedEntry& entry);
  void update_whole();
  void sweep();
  void put_clock_right();
  [[nodiscard]] Forget forget() const;
  [[nodiscard]] bool has_forgotten(std::size_t slot, const Entry& entry) const;
  [[nodiscard]] bool counts(const Peer& peer) const;
  void answer(Finish& finish, base::Result<Outcome> result);
  void handle(base::NodeId from, Peer& peer, Write& it);
  void handle(base::NodeId from, Peer& peer, Read& it);
  void handle(base::NodeId from, Peer& peer, Scan& it);

  // requests.cc
  std::optional<base::Error> refusal(const Request& request, std::size_t needed, const char* option) const;
  void begin_keepers(Request& request, std::size_t copies);
  void ask(std::uint64_t id, Request& request);
  void keep_hint(Request& request);
  void stamp_again(std::uint64_t id, Request& request);
  [[nodiscard]] Outcome found(const SharedEntry& entry) const;
  // True: the request is at its end.
  bool settle(Request& request);
  void read_own_copy(Request& request);
  bool settle_read(Request& request);
  void time_out(Request& request);
  void finish_scan(Scanning& scanning);
  void tick_requests();
  void handle(base::NodeId from, Peer& peer, WriteReply& it);
  void handle(base::NodeId from, Peer& peer, ReadReply& it);
  void handle(base::NodeId from, Peer& peer, ScanReply& it);

  // comparison.cc
  [[nodiscard]] std::uint64_t shared_digest(std::size_t slot, base::NodeId peer) const;
  [[nodiscard]] bool owes(std::size_t slot, base::NodeId id, const Peer& peer) const;
  void begin_comparison();
  void tick_comparison();
  void send_list();
  void end_comparison();
  void say(Message message);
  void handle(base::NodeId from, Peer& peer, Compare& it);
  void handle(base::NodeId from, Peer& peer, Differ& it);
  void handle(base::NodeId from, Peer& peer, List& it);
  void handle(base::NodeId from, Peer& peer, Fill& it);
  void handle(base::NodeId from, Peer& peer, Done& it);

  const base::NodeId self_;
  base::Micros now_ = 0;
  base::Micros began_ = -1;
  Clock clock_;
  Placement placement_;
  Store store_;
  std::map<base::NodeId, Peer> peers_;  // all other members, and whoever else is connected
  bool whole_ = false;
  std::uint64_t next_id_;
  std::unordered_map<std::uint64_t, Request> requests_;
  std::map<std::uint64_t, Scanning> scans_;
  std::optional<Session> session_;
  std::vector<Answer> answers_;
  bool has_frames_ = false;
  std::size_t unsent_ = 0;  // requests in the frames that are being written
  std::size_t swept_ = 0;   // the next slot
  base::Micros swept_at_ = 0;
  std::vector<base::Micros> kept_since_;  // by slot: when the newest entry came that this node keeps only for others
  std::size_t budget_ = 0;                // bytes that this tick may still move in comparisons
  std::uint64_t hints_dropped_ = 0;
  std::uint64_t repaired_ = 0;
  std::uint64_t refused_ = 0;
};

}  // namespace kv
