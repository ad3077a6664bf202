// PathGuard: keeps a placeholder at each mapped path while its database exists, and notices with inotify what goes round the extension.
// inotify names no process, and reports after the fact. So only a sure loss is an error, and a suspicion is a warning.
// An update looks only at the files that are due: those with an event, those whose database is new or gone, and a few others in turn.
// Main thread; no method waits for the node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "cli/run/database_listing.h"
#include "cli/run/descriptor.h"
#include "cli/run/mapped_path.h"
#include "cli/run/node_file_use.h"
#include "cli/run/placeholder_reads.h"

namespace cli {

class PathGuard {
 public:
  // `kill_program`: called before a deleted placeholder is put back, so that the program never opens its old data.
  PathGuard(const Parsed& parsed, std::vector<MappedPath> paths, std::string data_dir,
            std::function<void()> kill_program);

  [[nodiscard]] int fd() const { return events_.get(); }  // readable: call read_events()
  // `listing`: complete, or since the last one. Follows switched links, and finds the new files of patterns.
  // The placeholder of a dropped database stays for `drop_grace`. Errors: those of check() and files_of(); kIo, kPermission.
  base::Status update(const DatabaseListing& listing, base::Micros drop_grace);
  // The next update() looks at every file, and searches the folders.
  void make_all_due();
  // True: something may be wrong, unless a database was dropped. So call update(), or check() if the node does not answer.
  bool read_events();
  // kRefused: a plain file has appeared, or a placeholder was deleted, emptied or replaced by that of another database.
  // A missing placeholder is back. The program must not go on. A deletion counts when no copy has followed within vfs::kCopyWaitMax.
  base::Status check();
  // Whether update() has yet to tell a deletion from a deployment.
  [[nodiscard]] bool awaits_copy();
  // For a process that waits to open `place`. False: ask again, unless update() or check() fails meanwhile.
  bool may_open(const std::string& place);

  // A folder is created only when a file needs it, because an installer may want to create it itself. Errors: those of check_links(); kIo.
  base::Status make_folder_for(const std::string& place);
  // The same for all single files and patterns. Returns the first folder that was missing, or "".
  base::Result<std::string> make_folders();

  // A SQLite of the program is about to open `place`. Returns the file if it is a template that must be adopted first. Errors: those of update().
  base::Result<std::optional<MappedPath>> note_use(const std::string& place);
  // With --import, a SQLite file may appear at a path that the program has not opened yet. Returns those that nobody has written since `until`.
  std::vector<MappedPath> take_templates(base::Micros until);
  // After note_use() or take_templates() has returned the file, and whether or not it was adopted.
  void end_adoption(const MappedPath& mapped);

  // Whether the read of a placeholder may still get its excuse after `until`.
  [[nodiscard]] bool awaits_excuse(base::Micros until);
  // Says which placeholders were read as files before `until`, unless it has said so within the last `pause`.
  // Likewise for the node's own files, also when they were deleted. Always says which placeholders were replaced by their copies.
  void report_reads(base::Micros until, base::Micros pause);
  // Whether a copy of a placeholder was made beside it, and is still there. That is forgotten then.
  bool take_empty_backup();

  // For Resetter. With --allow-reset, a placeholder that is deleted or emptied is no error, and stays so until one of these methods is called.
  struct Deletion {
    MappedPath mapped;
    base::Micros at = 0;
    bool is_open = false;  // the empty file
  };
  enum class OpenFiles : std::uint8_t { kSkip, kInclude };
  std::optional<Deletion> next_deletion(OpenFiles open_files);
  // The database is empty. Its path stays missing until put_back(), because programs create their schema when the file is missing.
  void leave_missing(const std::string& database);
  // The database of `place` exists, and the program is about to use it. Errors: those of check(); kIo, kPermission.
  base::Status put_back(const std::string& place);
  // The database does not exist any more.
  void note_drop(const std::string& database);
  [[nodiscard]] std::vector<MappedPath> files() const;

 private:
  struct Guarded {
    MappedPath mapped;
    std::string place = {};
    bool exists = false;            // the database, and its placeholder was at `place`
    bool has_placeholder = false;   // as of the last event that was read
    bool was_changed = false;       // by somebody else, while it had one
    bool was_ever_changed = false;  // stays when report_replacements() clears was_changed
    bool was_missing = false;       // at a look since that change
    bool was_put_back = false;      // by the extension or another launcher, which found no file or an empty one
    bool was_moved_away = false;    // by the last change
    bool has_new_folder = false;    // another folder has taken the path of the watched one
    bool is_open = false;           // by anybody; `cp` empties a file before it writes
    bool is_awaited = false;        // by a process of the program, while it is incomplete
    bool had_journal = false;       // a SQLite that was not reached has written a -journal or -wal beside it
    bool was_used = false;          // by a SQLite of the program
    bool is_adopting = false;
    base::Micros searched_at = 0;  // the last search of the folders that has found it
    base::Micros written_at = 0;
    base::Micros dropped_at = 0;  // the first update() without the database
    base::Micros gone_at = 0;     // the first look without its placeholder; 0: nothing is undecided
    PlaceholderReads reads = {};
    int watch = -1;
    NodeFileUse node_file = {};
  };
  void note_listing(const DatabaseListing& listing);
  void note_pattern_folders();
  void make_next_due();
  std::vector<std::string> search_folders(const MappedPath& pattern, base::Micros now);
  base::Status follow_due();
  void finish_check(Guarded& guarded);
  void watch_folder(Guarded& guarded);
  void watch_new_folders();
  base::Status follow(const MappedPath& mapped, std::vector<Guarded*>& marked);
  base::Status follow_all(const std::vector<MappedPath>& files);
  base::Status update_one(Guarded& guarded, bool exists, base::Micros drop_grace);
  [[nodiscard]] bool may_be_template(const Guarded& guarded) const;
  [[nodiscard]] bool awaits_reset(const Guarded& guarded) const;
  [[nodiscard]] std::string reset_advice(const Guarded& guarded) const;
  void forget_changes(Guarded& guarded);
  void note_own_rename(Guarded& guarded, const std::string& spare);
  bool is_gone(Guarded& guarded);
  base::Status judge(Guarded& guarded);
  bool is_intact(Guarded& guarded) { return judge(guarded) && guarded.gone_at == 0; }
  base::Status check_one(Guarded& guarded);
  std::vector<Guarded*> guarded_among(const Names& names);
  Guarded* guarded_at(const std::string& place);
  void note_event(const inotify_event& event, const std::string& place);
  void note_node_event(const inotify_event& event);
  void report_replacements();
  void report_node_files(base::Micros pause);
  void note_copy(const std::string& place);
  [[nodiscard]] std::string backup_advice(const Guarded& guarded) const;

  const std::vector<MappedPath> paths_;
  const std::string data_dir_;
  const std::string options_;
  const bool imports_;
  const bool allows_reset_;
  const std::function<void()> kill_program_;
  const Descriptor events_;
  std::map<std::string, Guarded> guarded_;     // by database
  std::map<std::string, std::string> places_;  // the database of each place
  std::map<int, std::string> folders_;         // by watch
  Names existing_;                             // as of the last listing
  Names due_;                                  // for the next update()
  Names left_missing_;                         // see leave_missing()
  Names without_folder_;                       // which the program may create
  Names unreported_;                           // with reads, or with a use of the node's file
  std::string last_in_turn_;                   // of make_next_due()
  base::Micros search_at_ = 0;
  std::vector<std::pair<std::string, std::uint64_t>> pattern_folders_;  // place and inode
  Names touched_;                                                       // by events since the last check
  std::map<std::uint32_t, std::string> own_renames_;                    // the name of the spare file, by cookie
  int node_watch_ = -1;                                                 // of the folder with the node's databases
  base::Micros node_reported_at_ = 0;
  bool lacks_watch_ = false;
  bool has_lost_events_ = false;  // since the last search
  std::set<std::string> copies_;  // the paths for take_empty_backup()
  base::Micros reported_at_ = 0;  // the last reads
};

}  // namespace cli
