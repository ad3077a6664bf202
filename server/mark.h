// Marks of attached processes in the data directory of a node that another process owns: shared locks on files that have no content. The system
// releases them when the process ends, whatever ends it.
//   <data_dir>/writers   (R16) held while a connection has the turn. A library that writes the -wal itself also holds the first byte. A new owner of
//                        the node takes that byte alone for a moment before it recovers the databases, so it never does so under such a transaction.
//   <data_dir>/writers.<database>   (R16) held by such a library when the former owner did not answer its commit. It gives up the first byte of
//                        `writers`, and the new owner leaves the database untouched for it (server/service/attached_writers.h).
//   <data_dir>/users     held as long as a process is attached. An owner that was started for others ends when nobody has it.
//   <data_dir>/server    held by a `hiqlite serve` that was started for itself, from before it asks for the node. See server/ownership.h.
//   <data_dir>/importers held by a launcher that has a file to import, until the log says so (cli/run/pending_imports.h).
//   <data_dir>/server.trial   held by a launcher that runs the node, until its program has run for a while (node/cluster/standing.h).
//   <data_dir>/sessions  a byte for each launcher whose session the node renews (node/session/renewals.h).
// Only `writers` can have content: the read lease of a node of format 2, which its attached processes map.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace server {

class Mark {
 public:
  Mark(const std::string& data_dir, const std::string& name) : data_dir_(data_dir), path_(data_dir + "/" + name) {}
  ~Mark();
  Mark(const Mark&) = delete;
  Mark& operator=(const Mark&) = delete;

  // One thread at a time. kBusy: a new owner is just starting. kIo, kPermission.
  base::Status set();
  // For kWriters, by a connection with a private WAL: it only shows people which process writes. A new owner may start.
  base::Status set_beside_owner();
  // For kSessions. `boot`: of the cache::Session.
  base::Status set_session(std::uint64_t boot);
  [[nodiscard]] bool is_set() const { return set_; }
  // Whether another process has it too.
  [[nodiscard]] bool is_shared() const;
  void clear();

 private:
  base::Status set_from(off_t first_byte, off_t length);

  const std::string data_dir_;
  const std::string path_;
  int fd_ = -1;
  bool set_ = false;
};

inline constexpr char kWriters[] = "writers";
// Ends the read lease in kWriters, which may be left from an earlier boot of the machine. The file keeps its size, since a
// process may have mapped it. kIo, kPermission.
base::Status end_former_read_lease(const std::string& data_dir);
inline constexpr char kUsers[] = "users";
inline constexpr char kImporters[] = "importers";
inline constexpr char kSessions[] = "sessions";
inline constexpr char kTrial[] = "server.trial";
inline constexpr char kServer[] = "server";
inline constexpr char kOwner[] = "lock";  // server/start/data_dir_lock.h; only for is_marked()
std::string in_doubt(const std::string& database);

// For a new owner: returns when no attached process writes. kOwned at the deadline.
base::Status wait_for_writers(const std::string& data_dir, base::Micros deadline);

// For a new owner, after wait_for_writers(): the databases that have the mark of in_doubt(). Removes the files of marks that nobody holds. kIo.
base::Result<std::vector<std::string>> databases_in_doubt(const std::string& data_dir);

// Whether any process has this mark in the directory.
bool is_marked(const std::string& data_dir, const std::string& name);
bool is_session_marked(const std::string& data_dir, std::uint64_t boot);
// Whether no process runs the node, and no service is about to.
inline bool is_vacant(const std::string& data_dir) {
  return !is_marked(data_dir, kOwner) && !is_marked(data_dir, kServer);
}

}  // namespace server
