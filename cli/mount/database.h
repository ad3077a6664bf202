// MountedDatabase: what all connections of the program to one database share. It knows whether the database exists, creates it, and
// opens connections of the shim. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "base/sqlite_handle.h"
#include "cli/mount/idle_connections.h"
#include "cli/run/mapped_path.h"
#include "vfs/read_level.h"

namespace cli::mount {

class MountedDatabase {
 public:
  // `parameters`: of the shim's URI, each behind an "&". `level`: the one among them.
  MountedDatabase(MappedPath mapped, std::string data_dir, std::string parameters, vfs::ReadLevel level);

  [[nodiscard]] const MappedPath& mapped() const { return mapped_; }
  [[nodiscard]] const std::string& data_dir() const { return data_dir_; }
  [[nodiscard]] const vfs::ReadLevel& level() const { return level_; }

  // An error: that is not known until `deadline` (R25), or another connection is creating the database.
  base::Result<bool> exists(base::Micros deadline);
  [[nodiscard]] bool is_known_to_exist() const { return exists_; }
  // Its placeholder is gone, so it may have been dropped.
  void doubt() {
    exists_ = false;
    for (IdleConnections& each : idle_) each.close_unused(0);
  }

  enum class Reads : std::uint8_t { kAsConfigured, kLocal };
  // The connection has read once, so its WAL is open. The database must exist.
  base::Result<base::Connection> open(Reads reads);
  IdleConnections& idle(Reads reads) { return idle_[static_cast<std::size_t>(reads)]; }

  // SQLite names the page size of a new database only behind its write lock, where no call can return SQLITE_BUSY. So creators
  // exclude each other by a lock of the cluster, which they release when they have the write lock of the new database.
  class CreationLock {
   public:
    CreationLock(base::Connection host, std::string key, std::string token);
    ~CreationLock();
    CreationLock(const CreationLock&) = delete;
    CreationLock& operator=(const CreationLock&) = delete;

   private:
    const base::Connection host_;
    const std::string key_;
    const std::string token_;
  };
  // Null: another connection has the lock, or the database exists, or neither is known.
  std::unique_ptr<CreationLock> lock_creation();
  base::Status create(std::uint32_t page_size);

  // Says once what the mount does not serve.
  void tell(const std::string& text) const;

 private:
  [[nodiscard]] std::string uri(const std::string& parameters) const;
  [[nodiscard]] std::string lock_key() const { return "hiqlite:creating:" + mapped_.name; }
  base::Result<bool> ask_node();

  const MappedPath mapped_;
  const std::string data_dir_;
  const std::string parameters_;
  const vfs::ReadLevel level_;
  std::atomic<bool> exists_ = false;
  std::array<IdleConnections, 2> idle_;  // by Reads
};

}  // namespace cli::mount
