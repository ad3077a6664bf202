// MountUses: finds in the system calls of a program on its plain files what the mount would refuse (docs/reference/launcher.md,
// "The mount"). Which files are databases is known only at the end. Main thread.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "cli/check/traced_call.h"

namespace cli {

class MountUses {
 public:
  void note(pid_t thread, const TracedCall& call);
  // The thread gets a signal, which may end its process.
  void note_signal(pid_t thread);

  // What the program does, and the remedy. Empty: the mount serves all that was seen.
  [[nodiscard]] std::string objection_to(const std::string& database, bool is_member) const;
  [[nodiscard]] std::string objection_to_folder(const std::string& folder) const;
  // The files that the program has written or moved into place without SQLite.
  [[nodiscard]] const std::set<std::string>& copies() const { return copies_; }
  // On the mount, each commits by itself.
  [[nodiscard]] bool commits_with_another(const std::string& database) const {
    return commit_together_.contains(database);
  }
  [[nodiscard]] std::string objection_to_user_namespace() const;

 private:
  struct Connection {
    std::string path;
    bool is_shared = false;
    bool is_reserved = false;
    bool is_exclusive = false;
    bool has_wal = false;
    base::Micros wrote_at = 0;  // with a rollback journal, under this lock
  };
  using Key = std::pair<pid_t, int>;  // process and descriptor

  void note_open(const std::string& path, int flags);
  void note_connection(const std::string& path);
  void note_lock(int fd, std::uint64_t address);
  void note_write(int fd, std::uint64_t offset);
  void note_own_use(int fd, const char* why);
  void note_shared_mapping(int fd);
  void note_flock(const std::string& path);
  void note_removal(const std::string& path);
  void note_move(const std::string& from, const std::string& to);
  void note_bind(std::uint64_t address, std::uint64_t length);
  void note_end(const Connection& connection);
  void note_end_of_process();
  void note_old_call(const TracedCall& call);
  void refuse(const std::string& path, const char* why);

  // --- of the present call ---
  pid_t process();
  [[nodiscard]] std::string proc(const std::string& name) const;
  [[nodiscard]] std::string file_of(int fd) const;
  [[nodiscard]] std::string resolve(int folder, const std::string& name) const;
  [[nodiscard]] std::string path_at(std::uint64_t folder, std::uint64_t address) const;
  Connection* connection_of(int fd);
  std::vector<Connection*> connections_of_process();

  pid_t thread_ = 0;
  pid_t process_ = 0;  // 0: not looked up yet
  std::map<Key, Connection> connections_;
  std::set<pid_t> searched_;                     // processes
  std::map<std::string, const char*> refusals_;  // by path; the first
  std::set<std::string> copies_;                 // they were missing or empty
  std::set<std::string> made_exclusively_;
  std::set<std::string> commit_together_;
  std::map<std::string, std::string> page_sizes_;  // the first that each database had
  std::set<std::string> moved_folders_;
  std::set<std::pair<std::string, std::string>> moves_;  // the two folders of a rename or a link
  std::set<std::string> locked_folders_;
  std::map<std::string, const char*> specials_;  // what a served folder cannot have
  bool skips_file_ = false;                      // of another device
  bool skips_folder_ = false;
  int low_port_ = 0;
};

}  // namespace cli
