// The apply queue installs a database that was copied from another node.
#include <utility>

#include "node/apply/apply_queue.h"
#include "node/forward/first_page.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Index;
using base::Result;
using base::Status;

constexpr base::Micros kInstallRetry = 200 * base::kMillisecond;

}  // namespace

void ApplyQueue::install(const CatalogueRow& row, pages::Replacement state, std::function<void(Status)> done) {
  make_way(std::make_shared<Installing>(Installing{row, std::move(state), std::move(done)}));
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
    databases_.erase(id);
    show(id);
    if (!image) break;
    image->drop([this, image, again](const Status&) { loop_.post([image, again] { again(); }); });
    return;
  }
  Database& database = databases_[installing->row.id];
  if (database.busy) return loop_.post_at(env_.now() + kInstallRetry, again);
  database.name = installing->row.name;
  database.page_size = installing->row.page_size;
  if (database.image) return take_state(installing);
  show(installing->row.id);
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
      const pages::CreateDatabase create = empty_database(row.name, {}, {}, row.page_size);
      *made = factory_.create(create, {row.created, Index{row.id.value}});
    }
    loop_.post([this, installing, made] {
      if (halted_) return;
      if (!*made) return installing->done(made->error());
      databases_[installing->row.id].image = SharedImage(std::move(**made));
      take_state(installing);
    });
  });
}

void ApplyQueue::take_state(const InstallingPtr& installing) {
  Database& database = databases_[installing->row.id];
  // The log has brought it further in the meantime.
  if (!database.stopped && database.applied.index >= installing->state.at.index) return installing->done(base::ok());
  database.busy = true;
  const SharedImage image = database.image;
  const base::LogId at = installing->state.at;
  const auto over = [this, installing, at](const Status& status) {
    if (halted_) return;
    databases_[installing->row.id].busy = false;
    if (status) resume(installing->row.id, at);
    installing->done(status);
  };
  image->replace(std::move(installing->state), [image, over](const Status& status) {
    if (!status) return over(status);
    image->sync_point(
        [image, over](const Result<base::LogId>& base) { over(base ? base::ok() : Status(base.error())); });
  });
}

}  // namespace node
