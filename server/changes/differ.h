// Differ: the rows that a commit has inserted, updated and deleted, from the pages before and after it. It needs no triggers, and sees what SQLite
// has stored, whatever statement has done it. Rows come table by table.
//
// Not told: rows of a table that the commit has dropped, rows that SQLite or virtual tables keep for themselves (sqlite_sequence, FTS5), and
// columns that are computed when they are read.
// One thread. After an error the pages must be read anew: begin another one.
#pragma once

#include <memory>
#include <vector>

#include "base/result.h"
#include "server/changes/page_map.h"
#include "server/changes/row_changes.h"
#include "server/changes/schema.h"

namespace changes {

class Differ {
 public:
  // `schema` is that of the pages which `read` gives. Reads all pages of all tables.
  static base::Result<std::unique_ptr<Differ>> begin(Schema schema, PageNo count, const ReadPage& read);
  explicit Differ(const Form& form) : form_(form) {}

  // Whether the commit may have changed the schema.
  base::Result<bool> touches_schema(const PageChanges& changes) const;
  // The next commit. `schema`: the one after it, if it may have changed. kCorrupt, kTooLarge, errors of the readers and of `each`.
  base::Status commit(const PageChanges& changes, std::optional<Schema> schema, const EachRow& each);
  [[nodiscard]] const Schema& schema() const { return schema_; }

 private:
  [[nodiscard]] std::vector<Tree> number(const Schema& schema);

  const Form form_;
  Schema schema_;
  std::vector<Tree> trees_;  // one for each table of schema_, which gives it a number that it keeps
  int next_table_ = 0;
  PageMap map_;
};

}  // namespace changes
