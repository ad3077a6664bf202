// See differ.h.
#include "server/changes/differ.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace changes {

using base::Result;
using base::Status;

namespace {

constexpr std::size_t kFileHeader = 100;  // of page 1: it changes without the schema

}  // namespace

Result<std::unique_ptr<Differ>> Differ::begin(Schema schema, PageNo count, const ReadPage& read) {
  HQL_ASSIGN(first, read(1));
  HQL_ASSIGN(form, form_of(*first));
  auto differ = std::make_unique<Differ>(form);
  differ->trees_ = differ->number(schema);
  differ->schema_ = std::move(schema);
  HQL_TRY(differ->map_.build(form, differ->trees_, count, read));
  return differ;
}

Result<bool> Differ::touches_schema(const PageChanges& changes) const {
  for (const PageNo page : changes.changed) {
    if (page != 1) {
      if (map_.table_of(page) == trees_.front().table) return true;
      continue;
    }
    HQL_ASSIGN(before, changes.before(1));
    HQL_ASSIGN(after, changes.after(1));
    if (!std::equal(before->begin() + kFileHeader, before->end(), after->begin() + kFileHeader, after->end()))
      return true;
  }
  return false;
}

// A table keeps its number by its name; and when it has another one, by its place.
std::vector<Tree> Differ::number(const Schema& schema) {
  std::unordered_map<std::string_view, Tree> by_name;
  std::map<PageNo, int> by_root;
  for (std::size_t i = 0; i < trees_.size(); ++i) {
    by_name[schema_.tables[i].name] = trees_[i];
    by_root[trees_[i].root] = trees_[i].table;
  }
  for (const Table& table : schema.tables)
    if (const auto same = by_name.find(table.name); same != by_name.end()) by_root.erase(same->second.root);
  std::vector<Tree> out;
  for (const Table& table : schema.tables) {
    const auto named = by_name.find(table.name);
    const auto placed = by_root.find(table.root);
    const int number = named != by_name.end()    ? named->second.table
                       : placed != by_root.end() ? placed->second
                                                 : next_table_++;
    out.push_back({number, table.root});
  }
  return out;
}

Status Differ::commit(const PageChanges& changes, std::optional<Schema> schema, const EachRow& each) {
  Schema before;
  std::unordered_map<int, const Table*> tables_before;  // by number; empty while the schema stays
  if (schema) {
    const std::vector<Tree> trees_before = std::exchange(trees_, number(*schema));
    before = std::exchange(schema_, std::move(*schema));
    for (std::size_t i = 0; i < trees_before.size(); ++i) tables_before[trees_before[i].table] = &before.tables[i];
  }
  HQL_ASSIGN(touched, map_.follow(changes, schema ? &trees_ : nullptr));
  for (std::size_t i = 0; i < trees_.size(); ++i) {
    const auto pages = touched.tables.find(trees_[i].table);
    if (pages == touched.tables.end() || schema_.tables[i].internal) continue;
    const TableVersions table{schema ? tables_before[trees_[i].table] : &schema_.tables[i], &schema_.tables[i]};
    if (table.before == nullptr || table.before->has_rowid == table.after->has_rowid) {
      HQL_TRY(row_changes(table, pages->second, touched, changes, form_, each));
      continue;
    }
    // Made anew in another form: its rows have nothing in common.
    const TouchedTable was{pages->second.before, {}};
    const TouchedTable is{{}, pages->second.after};
    HQL_TRY(row_changes({table.before, table.before}, was, touched, changes, form_, each));
    HQL_TRY(row_changes({nullptr, table.after}, is, touched, changes, form_, each));
  }
  return {};
}

}  // namespace changes
