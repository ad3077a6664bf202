// The apply queue installs a database that was copied from another node.
#include <algorithm>
#include <utility>

#include "node/apply/apply_queue.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Result;
using base::Status;

constexpr base::Micros kInstallRetry = 200 * base::kMillisecond;

base::Error changed_during_transfer(const std::string& name) {
  return base::make_error(Code::kBusy, "database " + name + " has stopped or was dropped here during the transfer");
}

}  // namespace

void ApplyQueue::install(const CatalogueRow& row, pages::Replacement state, std::function<void(Status)> done) {
  make_way(std::make_shared<Installing>(Installing{row, std::move(state), std::move(done)}));
}

// A plain SQLite may have these files open. So they stay where they are, and take what has changed as a transaction.
void ApplyQueue::reopen(const std::vector<CatalogueRow>& rows, std::function<void(Status)> done) {
  const DatabaseId after{decided_.value};
  std::vector<CatalogueRow> unknown = rows;
  std::erase_if(unknown, [&](const CatalogueRow& row) { return row.id <= after || named_.contains(row.name); });
  std::vector<std::string> keep;
  keep.reserve(named_.size());
  for (const auto& [name, ids] : named_) keep.push_back(name);
  reopening_ = true;
  apply_.post([this, unknown = std::move(unknown), keep = std::move(keep), after, done = std::move(done)]() mutable {
    std::vector<std::pair<CatalogueRow, SharedImage>> opened;
    Status status;
    for (const CatalogueRow& row : unknown) {
      auto image = factory_.open(row.name, row.id, row.page_size, {}, {});
      if (image) {
        keep.push_back(row.name);
        opened.emplace_back(row, std::move(*image));
      } else if (image.error().code == Code::kFull || image.error().code == Code::kOwned) {
        status = image.error();
        break;
      }
    }
    std::sort(keep.begin(), keep.end());
    if (status) status = factory_.remove_placed(keep, after);
    loop_.post([this, opened = std::move(opened), status, done] {
      if (halted_) return;
      for (const auto& [row, image] : opened) add_reopened(row, image);
      reopening_ = false;
      for (const DatabaseId id : ids()) pump(id);
      done(status);
    });
  });
}

// Another state than that of the row may be one that a forced reconfiguration has given up. So only its pages count.
void ApplyQueue::add_reopened(const CatalogueRow& row, SharedImage image) {
  const pages::ImageStatus found = image->status();
  if (databases_.contains(row.id)) stop(row.id, base::make_error(Code::kDropped, "its creation has come meanwhile"));
  const Ledger::Database database{row.id, row.created, row.name, row.page_size, row.last, row.digest, row.size, {}};
  add_opened(database, std::move(image), pages::ImageState::kInstalling, found.applied);
  if (found.applied == row.last && found.digest == row.digest) resume(row.id, found.applied);
}

// Another database of that name goes first; and what is being applied ends.
void ApplyQueue::make_way(const InstallingPtr& installing) {
  const auto again = [this, installing] {
    if (!halted_) make_way(installing);
  };
  const auto named = named_.find(installing->row.name);
  const std::set<DatabaseId> namesakes = named != named_.end() ? named->second : std::set<DatabaseId>();
  for (const DatabaseId id : namesakes) {
    if (id == installing->row.id) continue;
    const SharedImage image = databases_.at(id).image;
    if (!image && databases_.at(id).busy) return loop_.post_at(env_.now() + kInstallRetry, again);  // see discard()
    databases_.erase(id);
    show(id);
    if (!image) break;
    image->drop([this, image, again](const Status&) { loop_.post([image, again] { again(); }); });
    return;
  }
  Database& database = databases_[installing->row.id];
  cancel_retry(database);
  if (database.busy) return loop_.post_at(env_.now() + kInstallRetry, again);
  database.name = installing->row.name;
  database.page_size = installing->row.page_size;
  if (database.image) return take_state(installing);
  show(installing->row.id);
  if (!installing->state.file) return installing->done(changed_during_transfer(database.name));
  database.busy = true;
  make_files(installing);
}

void ApplyQueue::make_files(const InstallingPtr& installing) {
  using Made = Result<std::unique_ptr<pages::DatabaseImage>>;
  apply_.post([this, installing] {
    const CatalogueRow& row = installing->row;
    auto made = std::make_shared<Made>(base::make_error(Code::kInternal, ""));
    // Of a database that could not be opened, or of one that was dropped: nothing is removed that may be somebody's.
    if (const Status aside = factory_.set_aside(row.name, ".set-aside-" + base::hex16(env_.random())); !aside) {
      *made = aside.error();
    } else {
      *made = factory_.place(row.name, row.id, installing->state.at, *installing->state.file);
    }
    loop_.post([this, installing, made] {
      if (halted_) return;
      if (*made) databases_[installing->row.id].image = SharedImage(std::move(**made));
      end_install(*installing, installing->state.at, *made ? base::ok() : Status(made->error()));
    });
  });
}

void ApplyQueue::take_state(const InstallingPtr& installing) {
  Database& database = databases_[installing->row.id];
  pages::Replacement& state = installing->state;
  // It has not changed, or the log has brought it further. It still needs the sync point, because the log will begin later.
  const bool has_state = !database.stopped && database.applied.index >= state.at.index;
  if (!has_state && !state.read) return installing->done(changed_during_transfer(database.name));
  database.busy = true;
  const SharedImage image = database.image;
  const auto sync = [this, installing, image, at = has_state ? database.applied : state.at](const Status& status) {
    if (!status) return end_install(*installing, at, status);
    image->sync_point([this, installing, image, at](const Result<base::LogId>& base) {
      end_install(*installing, at, base ? base::ok() : Status(base.error()));
    });
  };
  if (has_state) return sync(base::ok());
  // The log has created the database during the transfer.
  for (pages::PageNo page = 1; state.file && page <= state.size; ++page)
    if (page != pages::lock_byte_page(database.page_size)) state.pages.push_back(page);
  installing->frame_bytes = state.pages.size() * database.page_size;
  image->replace(std::move(state), sync);
}

void ApplyQueue::end_install(const Installing& installing, base::LogId at, const Status& status) {
  if (halted_) return;
  Database& database = databases_[installing.row.id];
  database.busy = false;
  database.frame_bytes += installing.frame_bytes;  // so a checkpoint follows, and frees the space of the -wal
  if (status) {
    resume(installing.row.id, at);
  } else {
    pump(installing.row.id);
  }
  installing.done(status);
}

}  // namespace node
