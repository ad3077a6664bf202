// Page hashes and the digest of a database (R11), and their file `<name>.sums` (docs/internals/formats.md, "Sums").
// hash(n) = xxh3-64 of the page's bytes seeded with its number; digest = XOR of the hashes of all pages 1..page_count except the
// lock-byte page (the one that contains byte 2^30). An empty database has digest 0.
// PageSums: the owner guards it (with the mutex of vfs::Database). SumsFile: maintenance lane.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/env.h"
#include "pages/tx.h"

namespace pages {

std::uint64_t page_hash(PageNo page, base::ByteView image);
PageNo lock_byte_page(std::uint32_t page_size);

// The array in memory: 8 bytes per page. Copies share their memory until one of them changes it, so a copy is cheap at any size.
class PageSums {
 public:
  explicit PageSums(std::uint32_t page_size) : page_size_(page_size) {}
  [[nodiscard]] PageNo page_count() const;
  [[nodiscard]] std::uint64_t digest() const { return digest_; }
  [[nodiscard]] std::uint64_t at(PageNo page) const;  // 0 for the lock-byte page and beyond the end
  // Sets the hash of a page and grows the array if needed. New
  // pages in between get hash 0; set them before you use digest().
  void set(PageNo page, std::uint64_t hash);
  void resize(PageNo page_count);  // the hashes of pages that are cut off leave the digest
  // The blocks of 512 pages that changed since the last call, for the sync point.
  std::vector<std::uint32_t> take_dirty_blocks();
  void mark_all_dirty();
  [[nodiscard]] base::Bytes block(std::uint32_t number) const;  // 4096 bytes, little-endian, zero padded
  // Loads a block from the disk. SumsFile names blocks with a wrong checksum.
  void load_block(std::uint32_t number, base::ByteView bytes);

 private:
  using Chunk = std::vector<std::uint64_t>;
  Chunk& own_chunk(std::size_t number);

  std::uint32_t page_size_;
  std::uint64_t digest_ = 0;
  std::vector<std::shared_ptr<Chunk>> chunks_;  // shared with copies; all but the last one are full
  std::vector<bool> dirty_;                     // per block
};

// Tells whether anybody has changed a file since: any write gives it another time.
struct FileStamp {
  std::uint64_t inode = 0;
  std::uint64_t size = 0;        // bytes
  std::uint64_t changed_ns = 0;  // since 1970; 0: no stamp
  bool operator==(const FileStamp&) const = default;
};

// What a sync point records in one of the two alternating, checksummed slots of the file.
struct SumsRecord {
  std::uint64_t generation = 0;  // higher slot wins
  DatabaseId db;
  std::uint32_t page_size = 0;
  PageNo page_count = 0;
  LogId base;                               // everything up to this transaction is durable in SQLite's own files
  std::uint64_t digest = 0;                 // at `base`
  std::uint32_t wal_salt[2] = {0, 0};       // of the WAL before the newest one
  std::uint32_t wal_salt_next[2] = {0, 0};  // of the newest WAL; recorded before its header is written
  FileStamp closed;                         // the database file when it was last closed without a WAL
};

// `<name>.sums`: two record slots, then groups of hash blocks with their checksums (pages/sums_file.cc draws it).
class SumsFile {
 public:
  struct Loaded {
    bool exists = false;  // false: no valid slot
    SumsRecord record;
    PageSums sums{4096};
    std::vector<std::uint32_t> bad_blocks;  // unreadable or with a wrong checksum: hash their pages again
  };
  // With kReadOnly nothing can be written.
  static base::Result<std::unique_ptr<SumsFile>> open(base::Env& env, const std::string& path,
                                                      base::OpenMode mode = base::OpenMode::kCreate);
  base::Result<Loaded> load(std::uint32_t page_size);
  // Writes the given blocks and their checksums and syncs them. They count only after write_record().
  base::Status write_blocks(const std::vector<std::pair<std::uint32_t, base::Bytes>>& blocks);
  // Writes the record into the other slot and syncs it.
  base::Status write_record(const SumsRecord& record);
  [[nodiscard]] const SumsRecord& record() const { return record_; }

 private:
  std::unique_ptr<base::File> file_;
  SumsRecord record_;
};

}  // namespace pages
