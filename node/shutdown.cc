// Stopping.
#include "node/shutdown.h"

#include <string>
#include <utility>

#include "base/log.h"

namespace node {
namespace {

using base::Micros;

constexpr Micros kStopSyncMax = 1200 * base::kMillisecond;  // of the 2 s that R2 allows
constexpr Micros kStopDrainMax = 500 * base::kMillisecond;  // for open transactions, before a leader hands over
constexpr Micros kTransferMax = 300 * base::kMillisecond;
constexpr Micros kBatchMax = 300 * base::kMillisecond;  // for batches of the executor that run when the node is stopped

base::Error stopping() { return base::make_error(base::Code::kStopped, "the node is stopping"); }

}  // namespace

void Shutdown::begin(std::function<void()> done) {
  if (done_ || site_.life.phase() == Phase::kStopped) {
    if (done) done();
    return;
  }
  done_ = done ? std::move(done) : [] {};
  if (site_.life.over() || !site_.life.started()) return finish();
  site_.events.add("node", "stopping");
  // No statement of ours fails while the process ends, when SQLite would tell a log of the host that may be gone (the sqlite3 shell's is a
  // variable of its main()).
  ending_ = 2;
  const auto ended = [this] {
    if (--ending_ == 0) drain();
  };
  locks_.end_session(ended);
  // A leader takes its own command in a posted task, and would refuse it after wind_down().
  site_.post([this, ended] { statements_.wind_down(stopping(), ended); });
  site_.post_after(kBatchMax, [this] { drain(); });
}

// It may be called again while it waits.
void Shutdown::drain() {
  const bool hands_over = done_ && !site_.life.over() && driver_.has_core() && driver_.core().successor({});
  if (!hands_over || site_.life.stopping()) return serve_no_more();
  leases_.drain(kStopDrainMax, [this] { serve_no_more(); });
}

void Shutdown::serve_no_more() {
  if (!done_ || site_.life.stopping()) return;
  if (site_.life.over()) return finish();  // it has failed meanwhile
  site_.life.stop_serving();
  const bool hand_over = driver_.has_core() && driver_.core().is_leader();
  hub_.serve_no_more(stopping());
  if (hand_over && driver_.core().transfer({})) {
    driver_.pump();
    site_.post_after(kTransferMax, [this] { sync(); });
  } else {
    sync();
  }
}

void Shutdown::sync() {
  if (!done_) return;
  upkeep_.sync([this](const base::Result<base::Index>&) { finish(); }, Upkeep::Record::kCheaply);
  site_.post_after(kStopSyncMax, [this] { finish(); });
}

void Shutdown::finish() {
  if (!done_) return;
  auto done = std::exchange(done_, nullptr);
  const bool clean = !site_.life.over();
  const base::Index acknowledged = driver_.has_core() ? driver_.core().maybe_committed() : base::Index{};
  if (site_.live_config()->backup_continuous && driver_.has_core() && acknowledged > driver_.core().commit())
    base::log_warn(
        "backup: another node may have acknowledged writes up to index " + std::to_string(acknowledged.value) +
        " that this node cannot store; the next leader stores them, so keep the data directories until then");
  databases_.halt();
  driver_.halt();
  site_.life.stopped();
  hub_.serve_no_more(*site_.life.end());
  site_.parts.log->post([this, clean, done = std::move(done)]() mutable {
    // Everything is on the disk already; the seal only says so. If it fails, the next start finds a tail to check.
    if (clean) static_cast<void>(log_.seal());
    site_.post(std::move(done));
  });
}

}  // namespace node
