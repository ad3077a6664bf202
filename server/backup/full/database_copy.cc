// See database_copy.h.
#include "server/backup/full/database_copy.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "pages/image.h"

namespace backup {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using base::Status;

// A view of a database keeps its -wal from beginning anew, so a large one is copied from several, each for so long.
constexpr Micros kViewMax = base::kSecond;
constexpr std::size_t kRunSize = std::size_t{256} << 10;  // bytes of consecutive pages in one write
constexpr int kRoundsMax = 20;                            // that come no nearer to the end; then a view is kept
constexpr int kBusyMax = 50;  // how often a view that writers leave no moment for is asked for

Result<std::shared_ptr<pages::PageView>> view_of(Source& source, base::DatabaseId db) {
  for (int attempt = 0;; ++attempt) {
    auto view = source.view(db);
    if (view || view.error().code != Code::kBusy || attempt == kBusyMax) return view;
  }
}

// Copies the pages in which `file` differs from the view. False: `until` has come first, or the view has ended.
Result<bool> copy_pages(Source& source, const CopyOrder& order, pages::PageView& view, PageFile& file, Micros until) {
  const pages::PageSums& wanted = view.sums();
  const auto differs = [&](pages::PageNo page) {
    if (page > wanted.page_count() || page == pages::lock_byte_page(order.page_size))
      return false;  // nobody has written it
    return file.sums().page_count() < page || file.sums().at(page) != wanted.at(page);
  };
  Bytes run(kRunSize);
  for (pages::PageNo page = 1; page <= wanted.page_count(); ++page) {
    if (!differs(page)) continue;
    HQL_TRY(source.may_go_on());
    const pages::PageNo first = page;
    std::size_t size = 0;
    for (; size < run.size() && differs(page); ++page, size += order.page_size) {
      const Status read = view.read(page, base::MutableByteView(run).subspan(size, order.page_size));
      // The database has closed its files: it was dropped, or will be opened again. Another view tells.
      if (!read) return read.error().code == Code::kStopped ? Result<bool>(false) : read.error();
    }
    HQL_TRY(file.write(first, base::ByteView(run).first(size)));
    --page;  // the last one of the run
    for (pages::PageNo each = first; each <= page; ++each)
      if (differs(each))
        return base::make_error(Code::kCorrupt, "page " + std::to_string(each) + " of database \"" + order.name +
                                                    "\" is corrupt on the disk of this node; the node repairs it, then "
                                                    "try again, or do it on another node");
    if (page < wanted.page_count() && base::posix_env().now() >= until) return false;
  }
  return true;
}

}  // namespace

// Copies what differs from what is copied already, until one view had everything.
Result<std::optional<DatabaseCopy>> copy_database(Source& source, const CopyOrder& order) {
  base::Env& env = base::posix_env();
  HQL_ASSIGN(file, PageFile::create(env, order.path, order.page_size));
  std::int64_t fewest_left = INT64_MAX;  // pages behind the end of the copy
  for (int round = 1;;) {
    const auto view = view_of(source, order.id);
    if (!view && (view.error().code == Code::kNotFound || view.error().code == Code::kDropped))
      return std::optional<DatabaseCopy>();
    if (!view) return view.error();
    HQL_ASSIGN(complete,
               copy_pages(source, order, **view, *file, round < kRoundsMax ? env.now() + kViewMax : INT64_MAX));
    const std::int64_t left = std::int64_t{(*view)->sums().page_count()} - file->sums().page_count();
    if (left >= fewest_left) ++round;
    fewest_left = std::min(fewest_left, left);
    if (!complete) continue;
    HQL_TRY(file->resize((*view)->sums().page_count()));
    return std::optional(DatabaseCopy{std::move(file), (*view)->at()});
  }
}

}  // namespace backup
