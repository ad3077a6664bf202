// JournalMode: a connection to a database that does not exist yet, or one that has just left WAL mode, until it unlocks the file.
// The pages that SQLite writes become frames, and the end of its journal commits them (docs/internals/mount.md, "A new database").
// One thread at a time; methods return 0 or an errno.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>

#include "cli/mount/journal_file.h"
#include "cli/mount/replayer.h"

namespace cli::mount {

class JournalMode {
 public:
  JournalMode(MountedDatabase& database, Replayer& replayer)
      : database_(database), replayer_(replayer), journal_(database.data_dir()) {}

  // SQLite has cached pages in WAL mode.
  void forget_counter() { counted_state_.reset(); }

  // --- SQLite's locks: SHARED, RESERVED, EXCLUSIVE, and back ---
  void begin_empty() { is_empty_ = true; }  // the database does not exist
  int begin_read();
  int begin_write(pid_t process);
  [[nodiscard]] int lock_exclusive() const { return has_lost_creation_ ? EAGAIN : 0; }
  void end_write();
  void end_read();

  // --- the database file; it needs a snapshot ---
  [[nodiscard]] bool has_snapshot() const { return is_empty_ || replayer_.is_reading(); }
  [[nodiscard]] std::int64_t size() const;
  int read_page(pages::PageNo page, base::Bytes& out);
  int write(std::int64_t offset, base::ByteView bytes);
  int truncate(std::int64_t size);

  // --- the journal ---
  JournalFile& journal() { return journal_; }
  int write_journal(std::int64_t offset, base::ByteView bytes);
  // SQLite has truncated or zeroed the journal, or has deleted it and returns to SHARED. That ends a commit and a rollback alike.
  int end_journal();
  [[nodiscard]] bool is_writing() const { return creation_lock_ != nullptr || replayer_.is_writing(); }

 private:
  [[nodiscard]] std::uint32_t page_size() const { return replayer_.snapshot().page_size; }
  [[nodiscard]] pages::PageNo base_count() const { return is_empty_ ? 0 : replayer_.snapshot().page_count; }
  int create(std::uint32_t wanted);  // the page size
  int write_page(pages::PageNo page, base::ByteView bytes);
  int append_frame(pages::PageNo page, base::ByteView image, pages::PageNo size_after = 0);
  int commit();
  int refuse(const std::string& why);
  int refuse_page_size();

  MountedDatabase& database_;
  Replayer& replayer_;
  JournalFile journal_;

  // The real change counter does not change in WAL mode. SQLite gets this one, which is far from any real one that it has cached.
  std::uint32_t counter_ = 0;
  std::optional<std::uint64_t> counted_state_;

  bool is_empty_ = false;  // SQLite sees a file of 0 bytes below its own pages
  std::unique_ptr<MountedDatabase::CreationLock> creation_lock_;
  bool has_lost_creation_ = false;
  pid_t creator_ = 0;

  // Of the write transaction.
  base::Bytes first_page_;  // empty: not written. It becomes the commit frame
  std::unordered_map<pages::PageNo, std::uint32_t> frames_;
  std::optional<pages::PageNo> page_count_;  // nothing: unchanged
};

}  // namespace cli::mount
