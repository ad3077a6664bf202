// See csv_file.h.
#include "exec/transfer/csv/csv_file.h"

#include <utility>

namespace exec::transfer {
namespace {

constexpr std::size_t kHeadMin = std::size_t{512} << 10;  // bytes

}  // namespace

base::Result<CsvFile> CsvFile::open(base::TextReader& text, Preview preview, Hold hold) {
  CsvFile file{&text, std::move(hold), preview == Preview::kPartial};
  text.rewind();
  bool more = true;
  while (more && file.head.size() < kHeadMin) {
    HQL_ASSIGN(has_read, text.read(file.head));
    more = has_read;
  }
  file.head_is_whole = !more && !file.is_partial;
  return file;
}

base::Status CsvFile::read(const CsvDialect& dialect, const CsvRecords::Take& take,
                           const std::function<bool()>& is_done) const {
  text->rewind();
  CsvRecords records(dialect, take);
  std::uint64_t size = 0;
  for (std::string part;; part.clear()) {
    HQL_ASSIGN(more, text->read(part));
    if (!more) break;
    if (size >= kHeadMin && is_done && is_done()) return {};
    size += part.size();
    HQL_TRY(records.add(part));
    if (hold) HQL_TRY(hold(records.size()));
  }
  return is_partial ? base::ok() : records.end();
}

base::Result<bool> CsvFile::contains(char letter) const {
  text->rewind();
  for (std::string part;; part.clear()) {
    HQL_ASSIGN(more, text->read(part));
    if (!more || part.find(letter) != std::string::npos) return more;
  }
}

}  // namespace exec::transfer
