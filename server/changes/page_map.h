// PageMap: which table each page of a database belongs to. A page does not say so itself; the pages above it do. The map is built once from all
// pages of all tables, and then follows every commit. For a commit it tells which pages of which table may have other rows than before.
//
// A page is known by its parent: 4 bytes for each page of the database. Pages of indexes, free pages and the like have none.
// One thread. Errors: kCorrupt (the pages are no database), and those of the readers; then the map must be built again.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "server/changes/btree.h"

namespace changes {

using ReadPage = std::function<base::Result<base::SharedBytes>(PageNo)>;

// What a commit has done to the pages.
struct PageChanges {
  std::vector<PageNo> changed;  // ascending, each once; with those that were cut off
  PageNo count_after = 0;
  ReadPage before;
  ReadPage after;
};

struct Tree {
  int table = 0;
  PageNo root = 0;
};

// Pages with rows: leaves, and all pages of a table WITHOUT ROWID. A row that is in none of them is as before.
struct TouchedTable {
  std::vector<PageNo> before;
  std::vector<PageNo> after;
};
struct Touched {
  std::map<int, TouchedTable> tables;
  std::set<PageNo> other_overflow;  // pages whose rows go on in other pages, and those have changed
};

class PageMap {
 public:
  // Reads all pages of the trees.
  base::Status build(const Form& form, const std::vector<Tree>& trees, PageNo count, const ReadPage& read);
  // -1: of no table.
  [[nodiscard]] int table_of(PageNo page) const;
  // `trees`: those after the commit, when the schema has changed; else null.
  base::Result<Touched> follow(const PageChanges& changes, const std::vector<Tree>* trees);

 private:
  class Step;
  [[nodiscard]] PageNo parent(PageNo page) const { return page < parents_.size() ? parents_[page] : 0; }

  Form form_;
  std::vector<Tree> trees_;
  std::vector<PageNo>
      parents_;  // [page]; a root is its own; of an overflow page: the page that has the row; 0: of no table
  std::vector<bool> overflow_;  // [page]
};

}  // namespace changes
