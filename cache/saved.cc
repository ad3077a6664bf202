// The file of the state (cache/saved.h).
#include "cache/saved.h"

#include <zstd.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/checksum.h"
#include "cache/answers.h"

namespace cache {
namespace {

constexpr std::uint32_t kMagic = 0x434c5148;  // "HQLC"
constexpr std::uint32_t kVersion = 1;
constexpr std::size_t kHeaderSize = 16;
constexpr std::size_t kBlockHeaderSize = 12;
constexpr std::size_t kBlockPlain = std::size_t{1} << 20;
constexpr std::size_t kBlockPlainMax = std::size_t{64} << 20;  // one item may make a block longer than kBlockPlain
constexpr int kLevel = 1;

void write_entry(base::Writer& out, const Entry& entry) {
  out.text(entry.cache);
  out.text(entry.key);
  base::put_value(out, entry.value);
  out.u64(static_cast<std::uint64_t>(entry.expires));
  out.u64(entry.number);
  out.u64(entry.changed.value);
}

SharedEntry read_entry(base::Reader& in) {
  Entry entry;
  entry.cache = in.text();
  entry.key = in.text();
  entry.value = base::get_value(in);
  entry.expires = static_cast<Micros>(in.u64());
  entry.number = in.u64();
  entry.changed = Index{in.u64()};
  const bool counter = entry.cache.empty();
  if (counter && !std::holds_alternative<std::int64_t>(entry.value)) in.fail();
  return std::make_shared<const Entry>(std::move(entry));
}

// Packs items into blocks, and writes a block when it is full.
class BlockWriter {
 public:
  BlockWriter(base::File& file, std::uint64_t at) : file_(file), at_(at) {}
  base::Writer& out() { return plain_; }
  base::Status item_done() { return plain_.size() < kBlockPlain ? base::ok() : flush(); }
  base::Status flush() {
    const base::Bytes plain = plain_.take();
    plain_ = {};
    if (plain.empty()) return base::ok();
    base::Bytes block(kBlockHeaderSize + ZSTD_compressBound(plain.size()));
    const std::size_t size = ZSTD_compress(block.data() + kBlockHeaderSize, block.size() - kBlockHeaderSize,
                                           plain.data(), plain.size(), kLevel);
    if (ZSTD_isError(size) != 0)
      return base::make_error(base::Code::kInternal, std::string("zstd: ") + ZSTD_getErrorName(size));
    block.resize(kBlockHeaderSize + size);
    base::store_u32(&block[4], static_cast<std::uint32_t>(size));
    base::store_u32(&block[8], static_cast<std::uint32_t>(plain.size()));
    base::store_u32(block.data(), base::crc32c(base::ByteView(block).subspan(4)));
    HQL_TRY(file_.write(at_, block));
    at_ += block.size();
    return base::ok();
  }

 private:
  base::File& file_;
  std::uint64_t at_;
  base::Writer plain_;
};

// Reads the blocks, one after another.
class BlockReader {
 public:
  BlockReader(base::File& file, std::string path) : file_(file), path_(std::move(path)) {}
  // Empty at the end of the file.
  base::Result<base::Bytes> next() {
    std::byte header[kBlockHeaderSize];
    HQL_ASSIGN(got, file_.read(at_, header));
    if (got == 0) return base::Bytes();
    const std::uint32_t stored = base::load_u32(header + 4);
    const std::uint32_t plain_size = base::load_u32(header + 8);
    if (got < sizeof header || plain_size > kBlockPlainMax || stored > ZSTD_compressBound(kBlockPlainMax))
      return corrupt();
    base::Bytes block(sizeof header - 4 + stored);
    HQL_ASSIGN(size, file_.read(at_ + 4, block));
    if (size != block.size() || base::crc32c(block) != base::load_u32(header)) return corrupt();
    base::Bytes plain(plain_size);
    if (ZSTD_decompress(plain.data(), plain.size(), block.data() + sizeof header - 4, stored) != plain.size())
      return corrupt();
    at_ += sizeof header + stored;
    return plain;
  }
  [[nodiscard]] base::Error corrupt() const {
    return base::make_error(base::Code::kCorrupt, path_ + ": bad block at offset " + std::to_string(at_));
  }

 private:
  base::File& file_;
  std::string path_;
  std::uint64_t at_ = kHeaderSize;
};

// Reads the items that follow the first part. No item crosses the end of a block.
template <class Take>
base::Status each_entry(BlockReader& blocks, base::Reader first, Take take) {
  std::uint64_t left = first.u64();
  base::Bytes plain;
  base::Reader in = first;
  while (left > 0) {
    if (in.at_end()) {
      HQL_ASSIGN(more, blocks.next());
      if (more.empty()) return blocks.corrupt();
      plain = std::move(more);
      in = base::Reader(plain);
    }
    SharedEntry entry = read_entry(in);
    if (!in.ok()) return blocks.corrupt();
    take(std::move(entry));
    --left;
  }
  return in.at_end() ? base::ok() : base::Status(blocks.corrupt());
}

// Version 1 has no checksum of its header, and one flipped bit makes a 3 or a 5 of its number. So a later version has
// one behind the header. Without it, only a number that no flipped bit explains counts as a version.
bool is_newer(base::ByteView header) {
  const std::uint32_t version = base::load_u32(&header[4]);
  if (version <= kVersion || version > UINT8_MAX) return false;
  return base::load_u32(&header[kHeaderSize]) == base::crc32c(header.first(kHeaderSize)) ||
         !std::has_single_bit(version ^ kVersion);
}

struct OpenFile {
  std::unique_ptr<base::File> file;
  Index index;
};

base::Result<OpenFile> open_file(base::Env& env, const std::string& path) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kReadOnly));
  std::byte header[kHeaderSize + 4] = {};
  HQL_ASSIGN(size, file->read(0, header));
  if (size < kHeaderSize || base::load_u32(header) != kMagic)
    return base::make_error(base::Code::kCorrupt, path + ": no file of the shared state");
  const std::uint32_t version = base::load_u32(header + 4);
  if (version != kVersion && !is_newer(header))
    return base::make_error(base::Code::kCorrupt, path + ": its header is damaged");
  if (version != kVersion)
    return base::make_error(base::Code::kNewerFormat, path + ": format version " + std::to_string(version) +
                                                          ", this program knows " + std::to_string(kVersion));
  return OpenFile{std::move(file), Index{base::load_u64(header + 8)}};
}

std::string parent_of(const std::string& path) { return path.substr(0, path.find_last_of('/')); }

}  // namespace

Saved save(const State& state, Index index) {
  base::Writer parts;
  state.save(parts);
  return {index, parts.take(), state.table().snapshot()};
}

base::Status write_file(base::Env& env, const std::string& path, const Saved& saved) {
  const std::string temporary = path + ".tmp";
  {
    HQL_ASSIGN(file, env.open(temporary, base::OpenMode::kCreate));
    HQL_TRY(file->truncate(0));
    base::Writer header;
    header.u32(kMagic);
    header.u32(kVersion);
    header.u64(saved.index.value);
    HQL_TRY(file->write(0, header.view()));
    BlockWriter blocks(*file, kHeaderSize);
    blocks.out().blob(saved.parts);
    std::uint64_t count = 0;
    for (const auto& shard : saved.entries) count += shard ? shard->size() : 0;
    blocks.out().u64(count);
    for (const auto& shard : saved.entries) {
      if (!shard) continue;
      for (const SharedEntry& entry : *shard) {
        HQL_TRY(blocks.item_done());
        write_entry(blocks.out(), *entry);
      }
    }
    HQL_TRY(blocks.flush());
    HQL_TRY(file->sync());
  }
  HQL_TRY(env.rename(temporary, path));
  return env.sync_dir(parent_of(path));
}

base::Status check_header(base::Env& env, const std::string& path) {
  HQL_TRY(open_file(env, path));
  return base::ok();
}

base::Result<Index> read_file(base::Env& env, const std::string& path, State& state) {
  HQL_ASSIGN(opened, open_file(env, path));
  BlockReader blocks(*opened.file, path);
  HQL_ASSIGN(plain, blocks.next());
  base::Reader in(plain);
  base::Reader parts(in.blob());
  state.load(parts);
  if (!parts.at_end()) return blocks.corrupt();
  HQL_TRY(each_entry(blocks, in, [&state](SharedEntry entry) { state.load_entry(std::move(entry)); }));
  return opened.index;
}

base::Status dump_file(base::Env& env, const std::string& path, const std::function<void(const std::string&)>& line) {
  State state;
  HQL_ASSIGN(index, read_file(env, path, state));
  line("shared state " + path + " index=" + std::to_string(index.value) +
       " time=" + std::to_string(state.replicated_time()));
  for (const CacheInfo& cache : state.caches().list())
    line("  cache " + (is_answers(cache.name) ? "(answers of requests)" : cache.name) +
         " entries=" + std::to_string(cache.entries) + " bytes=" + std::to_string(cache.bytes));
  std::vector<SharedEntry> counters;
  for (const auto& shard : state.table().snapshot())
    if (shard)
      for (const SharedEntry& entry : *shard)
        if (entry->cache.empty()) counters.push_back(entry);
  std::sort(counters.begin(), counters.end(),
            [](const SharedEntry& a, const SharedEntry& b) { return a->key < b->key; });
  for (const SharedEntry& counter : counters)
    line("  counter " + counter->key + " value=" + std::to_string(std::get<std::int64_t>(counter->value)));
  for (const LockInfo& lock : state.locks().list())
    line("  lock " + lock.key + " token=" + std::to_string(lock.token) +
         " waiting=" + std::to_string(lock.queue.size()));
  for (const auto& [topic, position] : state.topics().list())
    line("  topic " + topic + " position=" + std::to_string(position));
  return base::ok();
}

}  // namespace cache
