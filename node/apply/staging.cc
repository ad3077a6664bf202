// See staging.h.
#include "node/apply/staging.h"

#include <iterator>

namespace node {
namespace {

constexpr base::Micros kStageRetry = 20 * base::kMillisecond;

}  // namespace

void Staging::go_on() {
  if (site_.life.over()) return;
  const Ledger& ledger = databases_.ledger();
  for (const auto& [db, bytes] : ledger.chained())
    if (const auto& parts = ledger.chain_of(db)->parts; !parts.empty()) work_.try_emplace(db, Work{parts.front().id});
  for (auto it = work_.begin(); it != work_.end();)
    it = it->second.busy || step(it->first, it->second) ? std::next(it) : work_.erase(it);
}

const Ledger::Chain* Staging::open_chain(base::DatabaseId db, const Work& work) const {
  const Ledger::Chain* const chain = databases_.ledger().chain_of(db);
  return chain != nullptr && !chain->parts.empty() && chain->parts.front().id == work.chain ? chain : nullptr;
}

bool Staging::step(base::DatabaseId db, Work& work) {
  const ApplyQueue& applying = databases_.applying();
  const SharedImage image = applying.idle_image(db);
  const Ledger::Chain* const chain = open_chain(db, work);
  if (!image) return chain != nullptr || applying.image(db) != nullptr;  // a publication may need the frames
  if (chain == nullptr) {
    image->unstage();
    return false;
  }
  if (!work.given_up && (driver_.full() || room_.has_given_up())) give_up(db, disk_is_full(site_.config.data_dir));
  if (work.given_up || work.staged >= chain->parts.size()) return true;
  work.busy = true;
  if (work.read.empty()) {
    if (work.staged == 0) progress_(db, 0);
    applying.read_parts(chain->parts, work.staged,
                        [this, db](const base::Result<std::vector<base::SharedBytes>>& parts) {
                          if (parts) work_.at(db).read.assign(parts->rbegin(), parts->rend());
                          if (!parts) give_up(db, parts.error());
                          resume(db);
                        });
  } else {
    image->stage(work.read.back(), [this, db, image](const base::Result<std::uint32_t>& count) { staged(db, count); });
  }
  return true;
}

void Staging::staged(base::DatabaseId db, const base::Result<std::uint32_t>& count) {
  if (site_.life.over()) return;
  Work& work = work_.at(db);
  if (count) {
    // Another count: the image has discarded its frames.
    work.read.resize(*count == work.staged + 1 ? work.read.size() - 1 : 0);
    work.staged = *count;
  } else if (count.error().code != base::Code::kBusy) {
    give_up(db, count.error());
  }
  if (!work.given_up && open_chain(db, work) != nullptr) progress_(db, work.staged);
  resume(db, count ? 0 : kStageRetry);
}

void Staging::give_up(base::DatabaseId db, const base::Error& why) {
  Work& work = work_.at(db);
  work.given_up = true;
  work.read.clear();
  const SharedImage image = databases_.applying().idle_image(db);
  if (open_chain(db, work) == nullptr || site_.life.over()) return;
  progress_(db, UINT32_MAX);
  if (image) image->unstage();
  if (why.code == base::Code::kFull || why.code == base::Code::kIo)
    site_.events.add(
        "database", "a large transaction is written only at its commit, and fresh reads wait for that: " + why.message);
}

void Staging::resume(base::DatabaseId db, base::Micros after) {
  const auto next = [this, db] {
    work_.at(db).busy = false;
    go_on();
  };
  after == 0 ? site_.post(next) : site_.post_after(after, next);
}

}  // namespace node
