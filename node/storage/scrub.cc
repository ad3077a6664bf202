// Reading all pages again.
#include "node/storage/scrub.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/planted_bug.h"
#include "pages/sums.h"

namespace node {
namespace {

using base::DatabaseId;
using base::Micros;
using pages::PageNo;

constexpr std::size_t kBytes = std::size_t{1} << 20;  // at once
constexpr Micros kPauseMin = 100 * base::kMillisecond;
constexpr Micros kHandOverPause = 5 * base::kSecond;

// Pages that are not as their hashes say.
base::Result<std::vector<PageNo>> find_rotten(pages::PageView& view, PageNo first, PageNo count,
                                              std::uint32_t page_size) {
  base::Bytes image(page_size);
  std::vector<PageNo> out;
  for (PageNo page = first; page < first + count; ++page) {
    if (page == pages::lock_byte_page(page_size)) continue;
    const base::Status read = view.read(page, image);
    if (!read && read.error().code == base::Code::kStopped) return read.error();
    if (!read || pages::page_hash(page, image) != view.sums().at(page)) out.push_back(page);
  }
  return out;
}

constexpr char kPositionFile[] = "/scrub.position";
constexpr std::size_t kPositionSize = 16;

base::Bytes position_bytes(DatabaseId db, PageNo next, PageNo last) {
  base::Writer out;
  out.u64(db.value);
  out.u32(next);
  out.u32(next > 1 ? last : 0);
  return out.take();
}

}  // namespace

// Any bytes are a position. So the file needs no checksum and no sync: after damage, one pass begins elsewhere.
Scrub::Scrub(Site& site, Driver& driver, const MetaStore& meta, Databases& databases, CopyServer& copies)
    : site_(site), driver_(driver), meta_(meta), databases_(databases), copies_(copies) {
  if (const auto bytes = base::read_file(*site.parts.env, site.config.data_dir + kPositionFile, kPositionSize)) {
    base::Reader in(*bytes);
    db_ = DatabaseId{in.u64()};
    next_ = std::max<PageNo>(in.u32(), 1);
    last_ = in.u32();
  }
  saved_ = position_bytes(db_, next_, last_);
}

void Scrub::save_position() {
  base::Bytes position = position_bytes(db_, next_, last_);
  if (position == saved_) return;
  saved_ = std::move(position);
  site_.parts.maintenance->post([this, bytes = saved_] {
    const auto file = site_.parts.env->open(site_.config.data_dir + kPositionFile, base::OpenMode::kCreate);
    base::Status status = file ? (*file)->write(0, bytes) : file.error();
    if (status) status = (*file)->truncate(kPositionSize);
    site_.post([this, status] {
      if (!std::exchange(save_failed_, !status) && !status)
        site_.events.add("scrub", "a restart would repeat pages: " + base::to_string(status.error()));
    });
  });
}

void Scrub::tick() {
  if (const auto rotten = copies_.take_rotten(); rotten && !found_) found(rotten->db, rotten->pages);
  if (reading_ || site_.now() < not_before_ || !settle() || site_.config.scrub_interval_ms == 0) return;
  const Ledger::Database* const database = databases_.ledger().find(db_);
  if (database == nullptr || databases_.applying().stopped(db_)) return next_database();
  const SharedImage image = databases_.applying().image(db_);
  if (!image) return next_database();
  reading_ = true;
  image->view([this, image, page_size = database->page_size](const base::Result<View>& view) {
    if (view) return read(*view, page_size);
    reading_ = false;
    not_before_ = site_.now() + base::kSecond;
  });
}

void Scrub::found(DatabaseId db, const std::vector<PageNo>& pages) {
  const Ledger::Database* const database = databases_.ledger().find(db);
  if (database == nullptr || PLANTED_BUG("rot_is_left")) return;
  site_.events.error(std::to_string(pages.size()) + " pages of database " + database->name + ", the first is " +
                     std::to_string(pages.front()) + ", are corrupt: check the disk");
  found_ = Found{db, pages};
  not_before_ = 0;
}

bool Scrub::settle() {
  if (!found_) return true;
  const Ledger::Database* const database = databases_.ledger().find(found_->db);
  if (database == nullptr) {
    found_.reset();
    return true;
  }
  if (!found_->sure) {
    recheck();
    return false;
  }
  const base::Error why =
      base::make_error(base::Code::kDiverged, "database " + database->name + ": its data is corrupt on disk (bit rot)");
  if (!databases_.applying().distrust(found_->db, why)) return false;
  found_.reset();
  return true;
}

// A leader hands over first, so that no write fails for it: another one can lead, and mend this copy.
void Scrub::recheck() {
  const bool leads = driver_.has_core() && driver_.core().is_leader();
  if (leads && meta_.get().others && driver_.core().transfer({})) {
    site_.events.add("scrub", "transferring leadership: a database on this node needs repair");
    not_before_ = site_.now() + kHandOverPause;
    return driver_.pump();
  }
  const SharedImage image = databases_.applying().image(found_->db);
  if (!image) return found_.reset();
  reading_ = true;
  image->recheck(found_->pages, [this, image](const base::Result<bool>& rotten) {
    reading_ = false;
    if (!rotten) {
      site_.events.add("scrub", base::to_string(rotten.error()));
      not_before_ = site_.now() + base::kSecond;
    } else if (*rotten) {
      found_->sure = true;
    } else {
      found_.reset();
    }
  });
}

void Scrub::read(const View& view, std::uint32_t page_size) {
  // Pages that are added during a pass belong to the next one. Otherwise a database that grows fast would keep the pass from ending.
  if (next_ == 1) last_ = view->sums().page_count();
  const PageNo size = std::min(last_, view->sums().page_count());
  if (next_ > size) {
    reading_ = false;
    return next_database();
  }
  const PageNo count = std::min(size - next_ + 1, static_cast<PageNo>(kBytes / page_size));
  site_.parts.maintenance->post([this, view, first = next_, count, size, page_size] {
    site_.post([this, count, size, suspects = find_rotten(*view, first, count, page_size)] {
      read_some(count, suspects, size);
    });
  });
}

void Scrub::read_some(PageNo count, const base::Result<std::vector<PageNo>>& suspects, PageNo size) {
  reading_ = false;
  if (site_.life.over()) return;
  const Ledger::Database* const database = databases_.ledger().find(db_);
  if (database == nullptr || !suspects) return next_database();
  not_before_ = site_.now() + pause(std::uint64_t{count} * database->page_size);
  next_ += count;
  if (!suspects->empty()) found(db_, *suspects);
  if (next_ > size) next_database();
  if (suspects->empty()) save_position();  // else a restart finds them again
}

void Scrub::next_database() {
  const auto& all = databases_.ledger().databases();
  const auto after = all.upper_bound(db_);
  next_ = 1;
  db_ = after != all.end() ? after->first : DatabaseId{};
  if (!db_) not_before_ = std::max(not_before_, site_.now() + base::kSecond);
}

// Everything is read once in the interval.
Micros Scrub::pause(std::uint64_t bytes) const {
  std::uint64_t all = 0;
  for (const auto& [id, database] : databases_.ledger().databases())
    all += std::uint64_t{database.size} * database.page_size;
  const double part = static_cast<double>(bytes) / static_cast<double>(std::max(all, bytes));
  const Micros interval = Micros{site_.config.scrub_interval_ms} * base::kMillisecond;
  return std::max(kPauseMin, static_cast<Micros>(part * static_cast<double>(interval)));
}

}  // namespace node
