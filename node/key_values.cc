// See key_values.h.
#include "node/key_values.h"

#include <algorithm>
#include <utility>

#include "kv/core.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"

namespace node {
namespace {

constexpr base::Micros kSaveEvery = base::kSecond;
constexpr base::Micros kSaveAgain = 10 * base::kSecond;  // after an error

}  // namespace

KeyValues::KeyValues(Site& site, Peers& peers, Members& members) : site_(site), peers_(peers), members_(members) {}
KeyValues::~KeyValues() = default;

void KeyValues::set_time() { core_->set_time(site_.now(), site_.parts.env->wall_clock()); }

// False: it was not used before. Then the loop lane has to begin it.
bool KeyValues::run_now(const Work& work) {
  std::vector<kv::Answer> answers;
  const bool on_loop = site_.parts.loop->is_current();
  bool flushes = false;
  {
    const base::MutexLock lock(mutex_);
    if (!begun_) return false;
    set_time();
    work(*core_);
    if (ended_) core_->abandon(*ended_);
    answers = core_->take_answers();
    if (ended_)
      for (kv::Answer& answer : answers) answer.result = *ended_;  // what was written now would not be in the file
    // On the loop lane everything leaves at once: an answer has come, or a tick.
    flushes = !flushing_ && (on_loop ? core_->has_frames() : core_->should_send());
    if (flushes) flushing_ = true;
  }
  if (flushes && on_loop) {
    flush();
  } else if (flushes) {
    // What other threads write until the lane comes to it leaves in the same frames.
    site_.post_and_help([this] { flush(); });
  }
  for (kv::Answer& answer : answers) answer.finish(std::move(answer.result));
  return true;
}

void KeyValues::run(Work work) {
  if (run_now(work)) return;
  site_.post_and_help([this, work = std::move(work)]() mutable {
    begin();
    if (!run_now(work)) waiting_.push_back(std::move(work));
  });
}

void KeyValues::put(std::string key, std::optional<base::Value> value, const kv::Options& options, kv::Finish finish) {
  run([key = std::move(key), value = std::move(value), options, finish = std::move(finish)](kv::Core& core) mutable {
    core.put(std::move(key), std::move(value), options, std::move(finish));
  });
}

void KeyValues::get(std::string key, const kv::Options& options, kv::Finish finish) {
  run([key = std::move(key), options, finish = std::move(finish)](kv::Core& core) mutable {
    core.get(std::move(key), options, std::move(finish));
  });
}

void KeyValues::scan(std::string prefix, std::string after, std::size_t limit, kv::Finish finish) {
  run([prefix = std::move(prefix), after = std::move(after), limit, finish = std::move(finish)](
          kv::Core& core) mutable { core.scan(std::move(prefix), std::move(after), limit, std::move(finish)); });
}

std::optional<kv::SharedEntry> KeyValues::find_here(std::string_view key, const kv::Options& options) {
  const base::MutexLock lock(mutex_);
  if (!begun_ || ended_) return {};
  auto found = core_->find_here(key, options);
  if (!found || *found == nullptr || (!(*found)->removed && (*found)->expires_ms == 0)) return found;
  set_time();
  return (*found)->lives(core_->milliseconds()) ? found : kv::SharedEntry();
}

std::uint64_t KeyValues::milliseconds() {
  const base::MutexLock lock(mutex_);
  if (!begun_) return 0;
  set_time();
  return core_->milliseconds();
}

std::optional<kv::Status> KeyValues::status() {
  const base::MutexLock lock(mutex_);
  if (!begun_) return {};
  kv::Status status = core_->status();
  if (status.unsaved) *status.unsaved += saving_;
  return status;
}

// --- loop lane ---------------------------------------------------------------------------------------------------------------

void KeyValues::make_core() {
  if (core_ == nullptr)
    core_ = std::make_unique<kv::Core>(site_.self.id, site_.config.kv_size_max, site_.parts.env->random());
}

void KeyValues::begin() {
  {
    const base::MutexLock lock(mutex_);
    if (begun_ || loading_) return;
    begun_ = true;
    make_core();
    set_time();
    learn_members(*core_);
    for (const auto& [id, peer] : peers_.all()) core_->peer_up(id);
  }
  tick();
}

void KeyValues::learn_members(kv::Core& core) {
  const raft::Configuration* const latest = members_.latest();
  if (latest == nullptr) return;
  std::vector<kv::Share> shares;
  for (const auto* list : {&latest->voters, &latest->learners})
    for (const raft::MemberInfo& info : *list) shares.push_back({info.member.id, info.kv_weight});
  std::sort(shares.begin(), shares.end());
  // Two incarnations of one node, while the newer one catches up.
  const auto same = [](const kv::Share& one, const kv::Share& other) { return one.node == other.node; };
  shares.erase(std::unique(shares.begin(), shares.end(), same), shares.end());
  if (shares != core.placement().shares()) core.set_members(std::move(shares));
}

void KeyValues::tick() {
  base::Micros next = 0;
  run_now([&](kv::Core& core) {
    learn_members(core);
    core.tick();
    next = core.tick_time();
  });
  save();
  if (!site_.life.over()) site_.post_after(next, [this] { tick(); });
}

void KeyValues::flush() {
  std::vector<kv::OutFrame> frames;
  {
    const base::MutexLock lock(mutex_);
    flushing_ = false;
    frames = core_->take_frames();
  }
  for (const kv::OutFrame& frame : frames)
    peers_.send(frame.to, base::Channel::kData, FrameKind::kKeyValues, frame.bytes);
}

void KeyValues::peer_up(base::NodeId id) {
  run_now([id](kv::Core& core) { core.peer_up(id); });
}

void KeyValues::peer_down(base::NodeId id) {
  run_now([id](kv::Core& core) { core.peer_down(id); });
}

bool KeyValues::ended() {
  const base::MutexLock lock(mutex_);
  return ended_.has_value();
}

void KeyValues::on_frame(const Peer& from, const Frame& frame) {
  if (ended()) return;
  auto decoded = kv::decode_frame(frame.body);
  if (decoded) {
    begin();
    run_now([&](kv::Core& core) { core.receive(from.member.id, std::move(*decoded)); });
    return;
  }
  peers_.reject(from.member.id, decoded.error().message);
}

void KeyValues::abandon(const base::Error& why) {
  {
    const base::MutexLock lock(mutex_);
    ended_ = why;
    saving_ = 0;  // the last changes do not wait for a write that is under way
  }
  loading_ = false;
  if (!waiting_.empty()) begin();
  for (const Work& work : std::exchange(waiting_, {})) run_now(work);
  run_now([](kv::Core&) {});
  save_at_ = 0;
  save();
}

// --- the file ----------------------------------------------------------------------------------------------------------------

void KeyValues::keep_in(kv::File& file) {
  file_ = &file;
  loading_ = true;
  const auto some = [this](const std::vector<kv::SharedEntry>& entries) {
    const base::MutexLock lock(mutex_);
    make_core();
    left_out_ += core_->restore(entries);
  };
  file.load(some, [this](const base::Status& result) { site_.post([this, result] { loaded(result); }); });
}

void KeyValues::loaded(const base::Status& result) {
  if (!loading_) return;
  loading_ = false;
  if (!result)
    site_.events.error("the file of the key/value store cannot be read and is reset; other nodes have its keys: " +
                       result.error().message);
  bool used = !waiting_.empty();
  {
    const base::MutexLock lock(mutex_);
    if (left_out_ > 0)
      site_.events.error("kv_size_max is too small for " + std::to_string(left_out_) +
                         " keys of the file of the key/value store; they are left out");
    make_core();
    core_->keep_changes(!result);
    used |= core_->store().count() > 0;
  }
  if (used) begin();
  for (const Work& work : std::exchange(waiting_, {})) run_now(work);
}

void KeyValues::save() {
  if (file_ == nullptr || site_.now() < save_at_) return;
  kv::Changes changes;
  {
    const base::MutexLock lock(mutex_);
    if (!begun_ || saving_ != 0) return;
    saving_ = core_->store().changes();
    if (saving_ == 0) return;
    changes = core_->take_changes();
  }
  save_at_ = site_.now() + kSaveEvery;
  file_->write(std::move(changes), [this](const base::Status& result) {
    site_.post([this, result] {
      {
        const base::MutexLock lock(mutex_);
        saving_ = 0;
        if (!result) core_->keep_changes(true);
      }
      if (result) return;
      save_at_ = site_.now() + kSaveAgain;
      site_.events.error("the file of the key/value store cannot be written; retrying: " + result.error().message);
    });
  });
}

}  // namespace node
