// See entries.h.
#include "server/backup/log/entries.h"

#include <utility>

namespace backup {
namespace {

using base::Bytes;
using base::ByteView;
using base::Code;
using base::Entry;
using base::Result;
using base::Status;

constexpr std::string_view kMagic = "HQLG";
constexpr std::uint32_t kVersion = 1;
constexpr std::size_t kHeadSize = 24;
constexpr std::size_t kEntryHeadSize = 8 + 8 + 8 + 1 + 4;

// Takes the plain bytes as they come, and makes entries of them.
class Parser final : public Output {
 public:
  Parser(const std::string& path, const EachEntry& each) : path_(path), each_(each) {}

  Status write(ByteView bytes) override {
    if (stopped_) return {};
    waiting_.insert(waiting_.end(), bytes.begin(), bytes.end());
    std::size_t used = 0;
    if (!begun_) {
      if (waiting_.size() < kHeadSize) return {};
      HQL_TRY(read_head());
      used = kHeadSize;
    }
    while (!stopped_) {
      HQL_ASSIGN(size, read_entry(ByteView(waiting_).subspan(used)));
      if (size == 0) break;
      used += size;
    }
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(used));
    return {};
  }
  [[nodiscard]] Status finish() const {
    return stopped_ || (begun_ && waiting_.empty()) ? base::ok() : Status(damaged());
  }

 private:
  [[nodiscard]] base::Error damaged() const {
    return base::make_error(Code::kCorrupt, path_ + " is damaged: it holds no log entries, or only a part");
  }

  Status read_head() {
    base::Reader in{ByteView(waiting_).first(kHeadSize)};
    const bool ours = base::text_of(in.raw(kMagic.size())) == kMagic;
    const std::uint32_t version = in.u32();
    head_.cluster = in.u64();
    head_.clock = static_cast<base::Micros>(in.u64());
    if (!ours) return damaged();
    if (version != kVersion)
      return base::make_error(Code::kNewerFormat, path_ + ": a newer version has written this; use that one");
    begun_ = true;
    return {};
  }

  // Returns how long the entry is; 0: not all of it is there.
  Result<std::size_t> read_entry(ByteView bytes) {
    if (bytes.size() < kEntryHeadSize) return std::size_t{0};
    base::Reader in(bytes);
    Entry entry;
    entry.id.index = base::Index(in.u64());
    entry.id.term = base::Term(in.u64());
    entry.time = static_cast<base::Micros>(in.u64());
    const std::uint8_t kind = in.u8();
    const std::uint32_t length = in.u32();
    if (kind < 1 || kind > static_cast<std::uint8_t>(base::EntryKind::kData) || length > base::kEntryPayloadMax)
      return damaged();
    if (in.remaining() < length) return std::size_t{0};
    entry.kind = static_cast<base::EntryKind>(kind);
    entry.payload = base::share(base::copy_of(in.raw(length)));
    HQL_ASSIGN(goes_on, each_(head_, entry));
    stopped_ = !goes_on;
    return kEntryHeadSize + length;
  }

  const std::string& path_;
  const EachEntry& each_;
  EntriesHead head_;
  Bytes waiting_;
  bool begun_ = false;
  bool stopped_ = false;
};

}  // namespace

Result<std::unique_ptr<EntriesWriter>> EntriesWriter::create(base::Env& env, const std::string& path, const Keys& keys,
                                                             const EntriesHead& head) {
  HQL_ASSIGN(out, PackedOutput::create(env, path, keys));
  base::Writer bytes;
  bytes.raw(base::view_of(kMagic));
  bytes.u32(kVersion);
  bytes.u64(head.cluster);
  bytes.u64(static_cast<std::uint64_t>(head.clock));
  HQL_TRY(out->write(bytes.view()));
  return std::make_unique<EntriesWriter>(std::move(out));
}

Status EntriesWriter::add(const Entry& entry) {
  base::Writer bytes;
  bytes.u64(entry.id.index.value);
  bytes.u64(entry.id.term.value);
  bytes.u64(static_cast<std::uint64_t>(entry.time));
  bytes.u8(static_cast<std::uint8_t>(entry.kind));
  bytes.u32(static_cast<std::uint32_t>(entry.size()));
  HQL_TRY(out_->write(bytes.view()));
  return out_->write(base::view_of(entry.payload));
}

Status EntriesWriter::finish() {
  const auto finished = out_->finish();
  return finished ? base::ok() : Status(finished.error());
}

Status read_entries(Input& from, const Keys& keys, const EachEntry& each) {
  const std::string name = from.name();
  Parser parser(name, each);
  HQL_TRY(unpack(from, parser, keys));
  return parser.finish();
}

}  // namespace backup
