// Replay: brings copies of all databases, and of the shared state, from one log index to a later one, by applying the entries in between. Every
// entry is decided as the nodes have decided it (node/apply/ledger.h). The copies may be newer than the first index, each of another moment (R14):
// what counts is that the replay ends after all of them. One thread, blocking.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/entry.h"
#include "node/apply/ledger.h"
#include "server/backup/full/page_file.h"

namespace backup {

class Replay {
 public:
  // `folder` has one file for each database of the catalogue, path(). No database has such a name.
  Replay(base::Env& env, std::string folder, const node::Catalogue& catalogue, std::shared_ptr<cache::State> shared)
      : env_(env), folder_(std::move(folder)), ledger_(catalogue, std::move(shared)) {}

  // For all databases; see page_file.h. Before the first entry.
  void watch(PageFile::Watch watch) { watch_ = std::move(watch); }
  // Entries change only the database of this name; the others need no file. "": all. Before the first entry.
  void only(std::string name) { only_ = std::move(name); }
  [[nodiscard]] bool wants(const std::string& name) const { return only_.empty() || only_ == name; }
  // Entries do not change this database, and it needs no file. Before the first entry.
  void skip(base::DatabaseId db) { skipped_.insert(db); }
  // The next entry of the log. kCorrupt: it is not the next one, or cannot be applied. kIo, kFull.
  base::Status apply(const base::Entry& entry);
  // A file that is removed frees its room only when it is closed.
  void close_files() { files_.clear(); }
  // Reads every page: all databases are what the log says. kDiverged names the first that is not.
  base::Status check();
  [[nodiscard]] const node::Ledger& ledger() const { return ledger_; }
  // A database as it is now, with the hashes of its pages. Call it before the first entry. kNotFound.
  base::Result<PageFile*> file_of(base::DatabaseId db);
  [[nodiscard]] std::string path(base::DatabaseId db) const { return folder_ + "/." + std::to_string(db.value); }

 private:
  base::Result<PageFile*> open(base::DatabaseId db, decltype(&PageFile::open) how);
  base::Status create(const node::Decision& decision);
  base::Status publish(const node::Decision& decision);
  // What came first in a chain is kept in a file until its last entry.
  [[nodiscard]] std::string chain_path(base::DatabaseId db) const { return path(db) + ".chain"; }
  base::Status keep_part(const node::Decision& decision, const base::Entry& entry);
  base::Status publish_parts(base::DatabaseId db, PageFile& file);

  base::Env& env_;
  const std::string folder_;
  node::Ledger ledger_;
  PageFile::Watch watch_;
  std::string only_;
  std::set<base::DatabaseId> skipped_;
  std::map<base::DatabaseId, std::unique_ptr<PageFile>> files_;  // those that were changed last
  std::map<base::DatabaseId, std::uint64_t> chains_;             // bytes of their files
};

}  // namespace backup
