// Download: reads objects of a store one after the other, while the next ranges of them are fetched in parallel. It holds at most
// kRequestsMax + 1 ranges in memory, and writes no file. One thread, blocking.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "server/backup/file_copy.h"
#include "server/backup/store/store.h"
#include "server/backup/workers.h"

namespace backup {

class Download final : public Input {
 public:
  // `objects`: with their sizes, as the store lists them. The first `needed` of them will be read. The caller may stop anywhere in the
  // rest, so these are fetched only as far ahead as some of them were read already.
  Download(Store& store, std::vector<Object> objects, std::size_t needed = SIZE_MAX)
      : store_(store), objects_(std::move(objects)), needed_(needed) {}

  // Called with the size of each range that the reader has got. Its error ends the read.
  void watch(std::function<base::Status(std::size_t bytes)> watch) { watch_ = std::move(watch); }
  // Goes to the first or the next object, after the one before was read to its end. False: there is none.
  bool next();
  [[nodiscard]] const Object& object() const { return objects_[begun_ - 1]; }
  // kNotFound: the object is gone. kCorrupt: it is shorter than it was listed. kIo, kPermission, kStopped.
  base::Result<std::size_t> read(base::MutableByteView out) override;
  [[nodiscard]] std::string name() const override { return object().key + " in " + store_.name(); }

 private:
  void fetch_ahead();
  base::Status take_range();

  Store& store_;
  const std::vector<Object> objects_;
  const std::size_t needed_;
  std::function<base::Status(std::size_t)> watch_;
  std::size_t begun_ = 0;   // objects that the reader has gone to
  std::uint64_t left_ = 0;  // bytes of the last of them that are not in `range_` yet
  base::Bytes range_;
  std::size_t used_ = 0;  // of `range_`
  // Where the next request begins.
  std::size_t asked_object_ = 0;
  std::uint64_t asked_offset_ = 0;
  std::deque<std::future<base::Result<base::Bytes>>> ahead_;
  Workers workers_;
};

}  // namespace backup
