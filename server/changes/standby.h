// Standby: a copy of a database that stays behind on purpose. A consumer that comes from another node, or after a restart, wants to go on where it
// was, some minutes ago. A feed that begins with a copy of this copy can tell it everything since.
// The copy survives the end of the process. One thread, blocking.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "server/backup/source.h"
#include "server/changes/shadow.h"

namespace changes {

class Standby {
 public:
  // Goes on with what is in `folder`; if that is nothing, or too old, with the present state. Errors: those of Shadow.
  static base::Result<std::unique_ptr<Standby>> begin(backup::Source& source, const std::string& database,
                                                      std::string folder);
  Standby(std::string folder, std::unique_ptr<Shadow> shadow, std::uint64_t cluster)
      : folder_(std::move(folder)), shadow_(std::move(shadow)), cluster_(cluster) {}

  // Moves on to this entry. kBusy: the log does not go back so far any more; begin again.
  base::Status advance(backup::Source& source, base::Index last);
  // It needs the log after this entry.
  [[nodiscard]] base::Index at() const { return catalogue_.at.index; }
  // Positions from here on can be served: the database has not changed between this one and at().
  [[nodiscard]] base::Index oldest() const { return catalogue_.rows.front().last.index; }
  [[nodiscard]] base::DatabaseId id() const { return catalogue_.rows.front().id; }
  // False: the log no longer has what follows it.
  [[nodiscard]] bool has_log(backup::Source& source) const;
  // For a feed that begins in `folder`.
  base::Result<node::Catalogue> copy_to(const std::string& folder) const;

 private:
  base::Status save();

  const std::string folder_;
  std::unique_ptr<Shadow> shadow_;
  const std::uint64_t cluster_;
  node::Catalogue catalogue_;  // what the pages are; shadow_ may have seen parts of a transaction that comes next
};

}  // namespace changes
