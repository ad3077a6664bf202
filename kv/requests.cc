// The core's requests: writes, reads and scans that this node was asked for.
#include <algorithm>

#include "kv/core.h"

namespace kv {
namespace {

using base::Code;
using base::make_error;

constexpr int kStampsMax = 3;

std::string counted(std::size_t count, const char* what) { return std::to_string(count) + " " + what; }

base::Status check(const std::string& key, const std::optional<base::Value>& value) {
  if (key.empty()) return make_error(Code::kArgument, "the key is empty");
  if (key.size() > kKeySizeMax)
    return make_error(Code::kTooLarge, "the key has " + counted(key.size(), "bytes, at most ") +
                                           std::to_string(kKeySizeMax) + " are possible");
  if (value && base::size_of(*value) > kValueSizeMax)
    return make_error(Code::kTooLarge,
                      "the value of '" + key + "' has " + counted(base::size_of(*value), "bytes, at most ") +
                          std::to_string(kValueSizeMax) + " are possible; keep larger ones in a table");
  return {};
}

base::Error full(std::uint64_t size_max) {
  return make_error(Code::kFull, "the key/value store has its " + std::to_string(size_max >> 20) +
                                     " MiB of memory in use; remove keys, give them a ttl_ms, or raise kv_size_max");
}

}  // namespace

void Core::begin_keepers(Request& request, std::size_t copies) {
  for (const base::NodeId keeper : placement_.keepers(request.slot, copies))
    request.keepers[request.keeper_count++].id = keeper;
  request.until = now_ + kRequestTime;
  request.ask_again = now_ + kAskAgain;
}

// Too few keepers are connected: this is known at once, before anything is done.
std::optional<base::Error> Core::refusal(const Request& request, std::size_t needed, const char* option) const {
  if (placement_.members().empty())
    return make_error(Code::kWaitingForNodes, "the key/value store does not know the members of the cluster yet");
  std::size_t reachable = 0;
  for (std::size_t i = 0; i < request.keeper_count; ++i) {
    const auto peer = peers_.find(request.keepers[i].id);
    reachable += request.keepers[i].id == self_ || (peer != peers_.end() && peer->second.up) ? 1 : 0;
  }
  if (reachable >= needed || starts()) return {};
  return make_error(Code::kNoQuorum, "of the " + counted(request.keeper_count, "nodes that keep this key, ") +
                                         counted(reachable, "can be reached, and ") + std::to_string(needed) +
                                         " are needed; the option {\"" + option +
                                         "\":" + std::to_string(std::max<std::size_t>(reachable, 1)) + "} needs fewer");
}

// --- writes ------------------------------------------------------------------------------------------------------------------

void Core::put(std::string key, std::optional<base::Value> value, const Options& options, Finish finish) {
  if (const auto checked = check(key, value); !checked) return answer(finish, checked.error());
  Request request;
  request.writes = true;
  request.slot = slot_of(key);
  begin_keepers(request, options.copies);
  request.needed = std::min<std::size_t>(options.acks, request.keeper_count);
  if (const auto refused = refusal(request, request.needed, "w")) return answer(finish, *refused);
  auto entry = std::make_shared<Entry>();
  entry->key = std::move(key);
  entry->removed = !value.has_value();
  if (value) entry->value = std::move(*value);
  entry->copies = options.copies;
  entry->version = {clock_.next(), self_};
  if (options.ttl_ms != 0 && !entry->removed) entry->expires_ms = clock_.milliseconds() + options.ttl_ms;
  request.entry = std::move(entry);
  request.finish = std::move(finish);
  for (Keeper& keeper : request.all()) {
    if (keeper.id != self_) continue;
    if (take(request.slot, request.entry) == Taken::kFull) return answer(request.finish, full(store_.size_max()));
    keeper.state = Keeper::State::kCounts;
  }
  const std::uint64_t id = next_id_++;
  const bool done = settle(request);
  ask(done ? 0 : id, request);
  if (done) return;
  ++unsent_;
  requests_.emplace(id, std::move(request));
}

// Sends it to the keepers that have not said what is needed. `id` 0: nobody waits for their answers.
void Core::ask(std::uint64_t id, Request& request) {
  for (const Keeper& keeper : request.all()) {
    if (keeper.state == Keeper::State::kCounts || keeper.id == self_) continue;
    if (request.writes) {
      send_write(keeper.id, id, *request.entry);
    } else {
      send(keeper.id, Read{id, request.key, request.entry != nullptr ? request.entry->version : Version{}});
    }
  }
}

bool Core::settle(Request& request) {
  const auto keepers = request.all();
  const auto kept = static_cast<std::size_t>(std::count_if(
      keepers.begin(), keepers.end(), [](const Keeper& keeper) { return keeper.state == Keeper::State::kCounts; }));
  if (kept >= request.needed) {
    Outcome outcome;
    outcome.version = request.entry->version;
    answer(request.finish, std::move(outcome));
  }
  // What a keeper has, the others get from it. Otherwise this node sees to it that all of them have it.
  return !request.finish && (kept == keepers.size() || placement_.own_rank(request.slot) < request.entry->copies);
}

// A write that is older than what a keeper has, although it began later: the clocks differ. It gets a new time, which is later than both.
void Core::stamp_again(std::uint64_t id, Request& request) {
  auto entry = std::make_shared<Entry>(*request.entry);
  entry->version = {clock_.next(), self_};
  request.entry = std::move(entry);
  ++request.stamped_again;
  for (Keeper& keeper : request.all()) {
    keeper.state = Keeper::State::kSilent;
    if (keeper.id == self_ && take(request.slot, request.entry) != Taken::kFull) keeper.state = Keeper::State::kCounts;
  }
  const std::uint64_t next = next_id_++;  // answers to the former one no longer count
  auto node = requests_.extract(id);
  node.key() = next;
  ask(next, requests_.insert(std::move(node)).position->second);
}

void Core::handle(base::NodeId from, Peer& peer, WriteReply& it) {
  const auto found = requests_.find(it.id);
  if (found == requests_.end() || !found->second.writes) return;
  Request& request = found->second;
  const auto keepers = request.all();
  const auto keeper =
      std::find_if(keepers.begin(), keepers.end(), [from](const Keeper& each) { return each.id == from; });
  if (keeper == keepers.end()) return;
  using Result = WriteReply::Result;
  const bool believed = it.result != Result::kOlder || clock_.believes(it.newer.time);
  if (it.result == Result::kOlder && believed) {
    clock_.met(it.newer.time);
    if (request.finish && request.stamped_again < kStampsMax) return stamp_again(it.id, request);
  }
  const bool kept = believed && (it.result == Result::kKept || it.result == Result::kOlder);
  keeper->state = kept && counts(peer) ? Keeper::State::kCounts : Keeper::State::kAnswered;
  if (it.result == Result::kFull) answer(request.finish, full(store_.size_max()));
  if (it.result == Result::kFuture)
    answer(request.finish, make_error(Code::kRefused, "the clock of this node is more than " +
                                                          counted(kAheadMaxMs / 1000, "seconds ahead of node ") +
                                                          std::to_string(from.value) + "; set the clocks (NTP)"));
  if (settle(request)) requests_.erase(found);
}

// This node keeps the entry for those who were away or silent; they fetch it when they compare themselves with this node.
void Core::keep_hint(Request& request) {
  const auto keepers = request.all();
  const bool all = std::all_of(keepers.begin(), keepers.end(),
                               [](const Keeper& keeper) { return keeper.state == Keeper::State::kCounts; });
  if (all || placement_.own_rank(request.slot) < request.entry->copies) return;
  if (store_.bytes() > store_.size_max() / 2 || take(request.slot, request.entry) == Taken::kFull) ++hints_dropped_;
}

// --- reads -------------------------------------------------------------------------------------------------------------------

std::optional<SharedEntry> Core::find_here(std::string_view key, const Options& options) const {
  const std::size_t slot = slot_of(key);
  if (options.reads > 1 || !whole_ || placement_.own_rank(slot) >= options.copies) return {};
  return store_.find(slot, key);
}

Outcome Core::found(const SharedEntry& entry) const {
  Outcome outcome;
  if (entry == nullptr) return outcome;
  outcome.version = entry->version;
  if (entry->lives(clock_.milliseconds())) outcome.entry = entry;
  return outcome;
}

void Core::read_own_copy(Request& request) {
  for (Keeper& keeper : request.all()) {
    if (keeper.id != self_) continue;
    keeper.state = whole_ ? Keeper::State::kCounts : Keeper::State::kAnswered;
    const SharedEntry own = store_.find(request.slot, request.key);
    if (own == nullptr) continue;
    keeper.version = own->version;
    if (request.entry == nullptr || own->version > request.entry->version) request.entry = own;
  }
}

void Core::get(std::string key, const Options& options, Finish finish) {
  if (const auto checked = check(key, {}); !checked) return answer(finish, checked.error());
  if (const auto here = find_here(key, options)) return answer(finish, found(*here));
  Request request;
  request.slot = slot_of(key);
  begin_keepers(request, options.copies);
  request.needed = std::min<std::size_t>(options.reads, request.keeper_count);
  if (const auto refused = refusal(request, request.needed, "r")) return answer(finish, *refused);
  request.key = std::move(key);
  request.finish = std::move(finish);
  read_own_copy(request);
  if (settle_read(request)) return;
  const std::uint64_t id = next_id_++;
  ask(id, request);
  ++unsent_;
  requests_.emplace(id, std::move(request));
}

void Core::handle(base::NodeId from, Peer& peer, ReadReply& it) {
  const auto found = requests_.find(it.id);
  if (found == requests_.end() || found->second.writes) return;
  Request& request = found->second;
  const auto keepers = request.all();
  const auto keeper =
      std::find_if(keepers.begin(), keepers.end(), [from](const Keeper& each) { return each.id == from; });
  if (keeper == keepers.end() || (it.entry != nullptr && it.entry->key != request.key)) return;
  keeper->version = it.version;
  keeper->state = it.whole && counts(peer) ? Keeper::State::kCounts : Keeper::State::kAnswered;
  if (it.entry != nullptr && (request.entry == nullptr || it.entry->version > request.entry->version))
    request.entry = it.entry;
  if (settle_read(request)) requests_.erase(found);
}

// One copy is enough for r = 1, even of a node that is not whole, once nobody better is left to ask.
bool Core::settle_read(Request& request) {
  std::size_t counted = 0;
  bool silent = false;
  for (const Keeper& keeper : request.all()) {
    counted += keeper.state == Keeper::State::kCounts ? 1 : 0;
    silent |= keeper.state == Keeper::State::kSilent && (up(keeper.id) != nullptr || starts());
  }
  if (counted >= request.needed || (request.needed == 1 && !silent)) {
    answer(request.finish, found(request.entry));
  }
  if (request.finish || silent) return false;
  // Read repair: everybody who could answer has.
  for (const Keeper& keeper : request.all()) {
    if (request.entry == nullptr || keeper.state == Keeper::State::kSilent || keeper.version >= request.entry->version)
      continue;
    if (keeper.id == self_) {
      take_repair(request.entry);
    } else {
      send_write(keeper.id, 0, *request.entry);
    }
  }
  return true;
}

// --- scans -------------------------------------------------------------------------------------------------------------------

// Every member that can be reached is asked: the keys with one prefix lie everywhere.
void Core::scan(std::string prefix, std::string after, std::size_t limit, Finish finish) {
  Scanning scanning;
  scanning.scan = {next_id_++, std::move(prefix), std::move(after),
                   static_cast<std::uint32_t>(std::clamp<std::size_t>(limit, 1, kScanMax))};
  scanning.finish = std::move(finish);
  scanning.until = now_ + kRequestTime;
  scanning.ask_again = now_ + kAskAgain;
  if (scanning.scan.prefix.size() > kKeySizeMax || scanning.scan.after.size() > kKeySizeMax)
    return answer(scanning.finish, make_error(Code::kTooLarge, "the prefix is longer than a key can be (" +
                                                                   counted(kKeySizeMax, "bytes)")));
  for (const base::NodeId member : placement_.members()) {
    if (member == self_ || up(member) == nullptr) continue;
    scanning.replies[member];
    send(member, scanning.scan);
  }
  if (scanning.replies.empty()) return finish_scan(scanning);
  scans_.emplace(scanning.scan.id, std::move(scanning));
}

void Core::handle(base::NodeId from, Peer&, ScanReply& it) {
  const auto found = scans_.find(it.id);
  if (found == scans_.end()) return;
  const auto reply = found->second.replies.find(from);
  if (reply == found->second.replies.end()) return;
  reply->second = std::move(it);
  const auto& replies = found->second.replies;
  if (!std::all_of(replies.begin(), replies.end(), [](const auto& each) { return each.second.has_value(); })) return;
  finish_scan(found->second);
  scans_.erase(found);
}

// The newest version of each key, as far as everybody's answer goes.
void Core::finish_scan(Scanning& scanning) {
  const std::uint64_t now = clock_.milliseconds();
  const Scan& scan = scanning.scan;
  std::map<std::string_view, SharedEntry> rows;
  std::optional<std::string_view> end;  // the first answer that stops early stops here
  const auto add = [&](const std::vector<SharedEntry>& entries, bool more) {
    for (const SharedEntry& entry : entries) {
      SharedEntry& newest = rows.try_emplace(entry->key, entry).first->second;
      if (entry->version > newest->version) newest = entry;
    }
    if (more && (!end || entries.back()->key < *end)) end = entries.back()->key;
  };
  const std::vector<SharedEntry> own = store_.scan(scan.prefix, scan.after, scan.limit + 1, now);
  add(own, own.size() > scan.limit);
  for (const auto& [node, reply] : scanning.replies)
    if (reply) add(reply->entries, reply->more);
  Outcome outcome;
  outcome.more = end.has_value();
  for (const auto& [key, entry] : rows) {
    if (end && key > *end) break;
    if (outcome.rows.size() == scan.limit) {
      outcome.more = true;
      break;
    }
    const SharedEntry here = store_.find(slot_of(key), key);  // perhaps it is known here that it was removed
    const SharedEntry& newest = here != nullptr && here->version > entry->version ? here : entry;
    if (newest->lives(now)) outcome.rows.push_back(newest);
  }
  // All of these are removed. The caller goes on behind its last row, so it needs one.
  if (end && outcome.rows.empty())
    return this->scan(scan.prefix, std::string(*end), scan.limit, std::move(scanning.finish));
  answer(scanning.finish, std::move(outcome));
}

// --- time --------------------------------------------------------------------------------------------------------------------

void Core::time_out(Request& request) {
  const auto keepers = request.all();
  const auto counted_now = static_cast<std::size_t>(std::count_if(
      keepers.begin(), keepers.end(), [](const Keeper& keeper) { return keeper.state == Keeper::State::kCounts; }));
  const std::string state = std::to_string(counted_now) + " of " + counted(request.needed, "nodes");
  if (request.writes) {
    keep_hint(request);
    answer(request.finish, make_error(Code::kUnknownOutcome, state + " have written the key in " +
                                                                 counted(kRequestTime / base::kMillisecond, "ms") +
                                                                 "; it may yet reach the others"));
  } else {
    answer(
        request.finish,
        make_error(Code::kTimeout,
                   state + " have answered for the key in " + counted(kRequestTime / base::kMillisecond, "ms") +
                       "; a node that has just started answers when anti-entropy has synchronised it with all others"));
  }
}

void Core::tick_requests() {
  for (auto it = requests_.begin(); it != requests_.end();) {
    Request& request = it->second;
    bool over = now_ >= request.until;
    if (over) {
      time_out(request);
    } else if (now_ >= request.ask_again) {
      request.ask_again = now_ + kAskAgain;
      // This node may have got the key since the read began.
      if (!request.writes && whole_ && placement_.own_rank(request.slot) < request.keeper_count) {
        read_own_copy(request);
        over = settle_read(request);
      }
      if (!over) ask(it->first, request);
    }
    it = over ? requests_.erase(it) : std::next(it);
  }
  for (auto it = scans_.begin(); it != scans_.end();) {
    Scanning& scanning = it->second;
    const bool over = now_ >= scanning.until;
    if (over) {
      answer(scanning.finish, make_error(Code::kTimeout, "not all nodes that are connected have answered in " +
                                                             counted(kRequestTime / base::kMillisecond, "ms")));
    } else if (now_ >= scanning.ask_again) {
      scanning.ask_again = now_ + kAskAgain;
      for (const auto& [node, reply] : scanning.replies)
        if (!reply) send(node, scanning.scan);
    }
    it = over ? scans_.erase(it) : std::next(it);
  }
}

}  // namespace kv
