// See page_map.h.
//
// Only pages that have changed can point to other pages than before. So a commit is followed from those:
//   1. what they pointed to is loose now;
//   2. from the top, the changed pages are read again, and take what they point to. A page that has not changed and is taken by the same table
//      brings everything below it, which need not be read;
//   3. what is still loose was removed: its rows are gone.
#include "server/changes/page_map.h"

#include <algorithm>
#include <utility>

namespace changes {

using base::Result;
using base::SharedBytes;
using base::Status;

namespace {

struct Pointers {
  std::vector<PageNo> children;
  std::vector<PageNo> overflow;  // first pages of the rest of rows
  bool rows = false;
};

Result<Pointers> pointers_of(PageNo page, const SharedBytes& image, const Form& form) {
  HQL_ASSIGN(read, BtreePage::read(page, *image, form));
  Pointers out;
  out.rows = read.kind() != PageKind::kTableInterior;
  for (std::size_t i = 0; i < read.count(); ++i) {
    HQL_ASSIGN(cell, read.cell(i));
    if (read.interior()) out.children.push_back(cell.child);
    if (cell.overflow != 0) out.overflow.push_back(cell.overflow);
  }
  if (read.interior()) out.children.push_back(read.last_child());
  return out;
}

}  // namespace

// One commit.
class PageMap::Step {
 public:
  Step(PageMap& map, const PageChanges& changes, const std::vector<Tree>* trees)
      : map_(map), changes_(changes), trees_(trees) {}

  Result<Touched> run() {
    const std::size_t size = std::max<std::size_t>(map_.parents_.size(), changes_.count_after + std::size_t{1});
    map_.parents_.resize(size);
    map_.overflow_.resize(size);
    steps_left_ = 32 * size + 1000;
    find_known();
    HQL_TRY(find_places());
    HQL_TRY(let_go());
    HQL_TRY(take());
    HQL_TRY(remove());
    map_.parents_.resize(changes_.count_after + std::size_t{1});
    map_.overflow_.resize(changes_.count_after + std::size_t{1});
    if (trees_ != nullptr) map_.trees_ = *trees_;
    return std::move(out_);
  }

 private:
  struct Known {  // a changed page that belonged to a table
    int table = -1;
    std::vector<PageNo> overflow;
  };
  struct Found {
    PageNo page = 0;
    int table = -1;
  };

  [[nodiscard]] bool changed(PageNo page) const {
    return std::binary_search(changes_.changed.begin(), changes_.changed.end(), page) ||
           out_.other_overflow.count(page) != 0;
  }
  // Pages that point to each other in a circle must not keep us for ever.
  Status count_step(PageNo page) {
    return steps_left_-- > 0 ? base::ok() : Status(bad_page(page, "is pointed to more than once"));
  }

  // SQLite may write the rest of a row anew in its place: then the page that has the row counts as changed.
  void find_known() {
    for (const PageNo page : changes_.changed) {
      const PageNo parent = map_.parent(page);
      if (parent == 0) continue;
      if (map_.overflow_[page]) out_.other_overflow.insert(parent);
      known_[map_.overflow_[page] ? parent : page] = {};
    }
  }

  // Which table each of them belonged to, and by which way it will be found again.
  Status find_places() {
    for (auto& [page, known] : known_) {
      PageNo under = 0;  // the page right below the nearest changed one
      PageNo at = page;
      for (PageNo up = 0; (up = map_.parent(at)) != at; at = up) {
        if (up == 0) return bad_page(page, "is in no table any more");
        HQL_TRY(count_step(page));
        if (under == 0 && changed(up)) under = at;
      }
      known.table = table_of_root(at);
      if (under == 0 && trees_ != nullptr) under = at;  // the schema points to the roots, and has changed
      if (under == 0)
        found_.push_back({page, known.table});
      else if (under != page)
        below_[under].push_back(page);
    }
    return {};
  }
  [[nodiscard]] int table_of_root(PageNo root) const {
    for (const Tree& tree : map_.trees_)
      if (tree.root == root) return tree.table;
    return -1;
  }

  void loosen(PageNo page, PageNo parent, int table) {
    if (map_.parent(page) != parent) return;
    map_.parents_[page] = 0;
    if (!changed(page)) loose_[page] = table;
  }
  Status let_go() {
    for (auto& [page, known] : known_) {
      HQL_ASSIGN(image, changes_.before(page));
      HQL_ASSIGN(pointers, pointers_of(page, image, map_.form_));
      if (pointers.rows) out_.tables[known.table].before.push_back(page);
      for (const PageNo child : pointers.children) loosen(child, page, known.table);
      known.overflow = std::move(pointers.overflow);
    }
    if (trees_ == nullptr) return {};
    for (const Tree& tree : map_.trees_) loosen(tree.root, tree.root, tree.table);
    return {};
  }

  Status take() {
    if (trees_ != nullptr)
      for (const Tree& tree : *trees_) HQL_TRY(take_page(tree.root, tree.root, tree.table));
    while (!found_.empty()) {
      const Found next = found_.back();
      found_.pop_back();
      HQL_TRY(count_step(next.page));
      HQL_ASSIGN(image, changes_.after(next.page));
      HQL_ASSIGN(pointers, pointers_of(next.page, image, map_.form_));
      if (pointers.rows) out_.tables[next.table].after.push_back(next.page);
      HQL_TRY(take_overflow(next.page, pointers.overflow));
      for (const PageNo child : pointers.children) HQL_TRY(take_page(child, next.page, next.table));
    }
    return {};
  }
  Status take_page(PageNo page, PageNo parent, int table) {
    if (page == 0 || page > changes_.count_after) return bad_page(parent, "points to a page that is not there");
    map_.parents_[page] = parent;
    map_.overflow_[page] = false;
    const auto loose = loose_.find(page);
    if (loose == loose_.end() || loose->second != table) {
      found_.push_back({page, table});  // changed, or new in this table
      return {};
    }
    loose_.erase(loose);
    if (const auto below = below_.find(page); below != below_.end())
      for (const PageNo each : below->second) found_.push_back({each, table});
    return {};
  }

  Status take_overflow(PageNo page, const std::vector<PageNo>& firsts) {
    const auto known = known_.find(page);
    std::vector<PageNo> kept;
    if (known != known_.end()) {
      std::vector<PageNo> gone;
      for (const PageNo first : known->second.overflow) {
        const bool stays =
            out_.other_overflow.count(page) == 0 && std::find(firsts.begin(), firsts.end(), first) != firsts.end();
        (stays ? kept : gone).push_back(first);
      }
      known->second.overflow.clear();
      for (const PageNo first : gone) HQL_TRY(drop_overflow(page, first));
    }
    for (const PageNo first : firsts) {
      if (std::find(kept.begin(), kept.end(), first) != kept.end()) continue;
      for (PageNo at = first; at != 0;) {
        if (at > changes_.count_after) return bad_page(page, "has a row that goes on in a page that is not there");
        HQL_TRY(count_step(at));
        map_.parents_[at] = page;
        map_.overflow_[at] = true;
        HQL_ASSIGN(image, changes_.after(at));
        at = base::load_be32(image->data());
      }
    }
    return {};
  }
  Status drop_overflow(PageNo page, PageNo first) {
    for (PageNo at = first; at != 0;) {
      HQL_TRY(count_step(at));
      if (map_.parent(at) == page && map_.overflow_[at]) {
        map_.parents_[at] = 0;
        map_.overflow_[at] = false;
      }
      HQL_ASSIGN(image, changes_.before(at));
      at = base::load_be32(image->data());
    }
    return {};
  }

  Status remove() {
    // Pages that were not found again.
    for (const auto& [page, known] : known_)
      for (const PageNo first : known.overflow) HQL_TRY(drop_overflow(page, first));
    std::vector<Found> removed;
    for (const auto& [page, table] : loose_) removed.push_back({page, table});
    while (!removed.empty()) {
      const Found next = removed.back();
      removed.pop_back();
      HQL_TRY(count_step(next.page));
      HQL_ASSIGN(image, changes_.before(next.page));
      HQL_ASSIGN(pointers, pointers_of(next.page, image, map_.form_));
      if (pointers.rows) out_.tables[next.table].before.push_back(next.page);
      const bool gone = map_.parent(next.page) == 0;  // else another table has it now
      for (const PageNo child : pointers.children) {
        if (gone && map_.parent(child) == next.page) map_.parents_[child] = 0;
        if (!changed(child)) removed.push_back({child, next.table});
      }
      if (gone)
        for (const PageNo first : pointers.overflow) HQL_TRY(drop_overflow(next.page, first));
    }
    return {};
  }

  PageMap& map_;
  const PageChanges& changes_;
  const std::vector<Tree>* const trees_;
  Touched out_;
  std::map<PageNo, Known> known_;
  std::map<PageNo, std::vector<PageNo>> below_;  // changed pages below one that has not changed
  std::map<PageNo, int> loose_;                  // not changed, and nobody points to them yet; their table
  std::vector<Found> found_;                     // to be read
  std::size_t steps_left_ = 0;
};

Status PageMap::build(const Form& form, const std::vector<Tree>& trees, PageNo count, const ReadPage& read) {
  form_ = form;
  trees_.clear();
  parents_.clear();
  overflow_.clear();
  const PageChanges all{{}, count, read, read};
  const auto touched = Step(*this, all, &trees).run();
  return touched ? base::ok() : Status(touched.error());
}

int PageMap::table_of(PageNo page) const {
  for (PageNo up = parent(page); up != 0; up = parent(page)) {
    if (up != page) {
      page = up;
      continue;
    }
    for (const Tree& tree : trees_)
      if (tree.root == page) return tree.table;
    return -1;
  }
  return -1;
}

Result<Touched> PageMap::follow(const PageChanges& changes, const std::vector<Tree>* trees) {
  return Step(*this, changes, trees).run();
}

}  // namespace changes
