// See row_changes.h.
#include "server/changes/row_changes.h"

#include <algorithm>
#include <map>
#include <utility>

#include "server/changes/record.h"

namespace changes {
namespace {

using base::Bytes;
using base::ByteView;
using base::Code;
using base::Result;
using base::SharedBytes;
using base::Status;
using base::Value;

// One state of a table.
struct Side {
  const Table* table = nullptr;
  const ReadPage& read;
  const Form& form;
};

// A cell, and what its bytes are in.
struct Place {
  SharedBytes image;
  PageNo page = 0;
  Cell cell;
};

std::vector<PageNo> sorted(std::vector<PageNo> pages) {
  std::sort(pages.begin(), pages.end());
  pages.erase(std::unique(pages.begin(), pages.end()), pages.end());
  return pages;
}

// The payload, at most `most` bytes of it.
Result<Bytes> payload_of(const Side& side, const Place& place, std::uint64_t most) {
  Bytes out = base::copy_of(place.cell.local);
  const std::uint64_t wanted = std::min(place.cell.size, most);
  for (PageNo at = place.cell.overflow; at != 0 && out.size() < wanted;) {
    HQL_ASSIGN(image, side.read(at));
    const std::size_t size = std::min<std::uint64_t>(wanted - out.size(), side.form.usable - 4);
    out.insert(out.end(), image->begin() + 4, image->begin() + 4 + static_cast<std::ptrdiff_t>(size));
    at = base::load_be32(image->data());
  }
  if (out.size() < wanted) return bad_page(place.page, "has a row that ends too soon");
  return out;
}

// Equal sizes are parted in the same way, so the rest of both is compared page by page.
Result<bool> same_payload(const Side& left, const Place& before, const Side& right, const Place& after) {
  if (before.cell.size != after.cell.size) return false;
  if (!std::equal(before.cell.local.begin(), before.cell.local.end(), after.cell.local.begin(), after.cell.local.end()))
    return false;
  std::uint64_t rest = before.cell.size - before.cell.local.size();
  PageNo a = before.cell.overflow;
  PageNo b = after.cell.overflow;
  while (rest > 0) {
    if (a == 0 || b == 0) return bad_page(after.page, "has a row that ends too soon");
    HQL_ASSIGN(one, left.read(a));
    HQL_ASSIGN(other, right.read(b));
    const std::size_t size = std::min<std::uint64_t>(rest, left.form.usable - 4);
    if (!std::equal(one->begin() + 4, one->begin() + 4 + static_cast<std::ptrdiff_t>(size), other->begin() + 4))
      return false;
    rest -= size;
    a = base::load_be32(one->data());
    b = base::load_be32(other->data());
  }
  return true;
}

Result<Row> row_of(const Side& side, const Place& place) {
  const Table& table = *side.table;
  Row row{&table, {}, place.cell.size};
  if (place.cell.size > kRowMax) return row;
  HQL_ASSIGN(payload, payload_of(side, place, kRowMax));
  HQL_ASSIGN(stored, read_record(payload, side.form.encoding));
  for (const Column& column : table.columns) row.values.push_back(column.absent);
  for (std::size_t i = 0; i < stored.size() && i < table.stored.size(); ++i)
    if (table.stored[i] >= 0) row.values[static_cast<std::size_t>(table.stored[i])] = std::move(stored[i]);
  for (std::size_t i = 0; i < row.values.size(); ++i)
    if (const auto* const integer = std::get_if<std::int64_t>(&row.values[i]);
        table.columns[i].real && integer != nullptr)
      row.values[i] = static_cast<double>(*integer);
  if (table.rowid_column >= 0) row.values[static_cast<std::size_t>(table.rowid_column)] = place.cell.rowid;
  return row;
}

// A row may be stored in other bytes and have the same values, for example after ALTER TABLE. What counts are the columns that there are now.
bool same_values(const Row& before, const Row& after) {
  if (before.values.empty() || after.values.empty()) return false;
  const std::vector<Column>& old = before.table->columns;
  for (std::size_t i = 0; i < after.values.size(); ++i) {
    const Column& column = after.table->columns[i];
    const auto same_name = [&](const Column& each) { return each.name == column.name; };
    const auto found = std::find_if(old.begin(), old.end(), same_name);
    const Value& was =
        found == old.end() ? column.absent : before.values[static_cast<std::size_t>(found - old.begin())];
    if (!(was == after.values[i])) return false;
  }
  return true;
}

// The rows of some leaves, by rowid.
class Rows {
 public:
  explicit Rows(const Side& side) : side_(side) {}

  Status begin(const std::vector<PageNo>& pages) {
    for (const PageNo page : sorted(pages)) {
      HQL_TRY(load(page));
      if (leaf_.count() == 0) continue;
      HQL_ASSIGN(first, leaf_.cell(0));
      leaves_.emplace_back(first.rowid, page);
    }
    std::sort(leaves_.begin(), leaves_.end());
    leaf_ = {};
    return next();
  }
  [[nodiscard]] bool more() const { return more_; }
  [[nodiscard]] const Place& place() const { return place_; }
  Status next() {
    more_ = false;
    if (cell_ == leaf_.count()) {
      if (leaf_number_ == leaves_.size()) return {};
      HQL_TRY(load(leaves_[leaf_number_++].second));
      cell_ = 0;
    }
    HQL_ASSIGN(cell, leaf_.cell(cell_++));
    place_.cell = cell;
    more_ = true;
    return {};
  }

 private:
  Status load(PageNo page) {
    HQL_ASSIGN(image, side_.read(page));
    place_ = {image, page, {}};
    HQL_ASSIGN(leaf, BtreePage::read(page, *place_.image, side_.form));
    if (leaf.kind() != PageKind::kTableLeaf) return bad_page(page, "is no leaf of a table");
    leaf_ = leaf;
    return {};
  }

  const Side side_;
  std::vector<std::pair<std::int64_t, PageNo>> leaves_;  // by their first rowid
  std::size_t leaf_number_ = 0;                          // of the next one
  BtreePage leaf_;
  std::size_t cell_ = 0;  // the next one
  Place place_;
  bool more_ = false;
};

class Comparison {
 public:
  Comparison(const TableVersions& table, const Touched& touched, const PageChanges& changes, const Form& form,
             const EachRow& each)
      : before_{table.before, changes.before, form},
        after_{table.after, changes.after, form},
        touched_(touched),
        each_(each) {}

  Status by_rowid(const TouchedTable& pages) {
    Rows old(before_);
    Rows now(after_);
    HQL_TRY(old.begin(pages.before));
    HQL_TRY(now.begin(pages.after));
    while (old.more() || now.more()) {
      const bool only_old = !now.more() || (old.more() && old.place().cell.rowid < now.place().cell.rowid);
      const bool only_now = !old.more() || (now.more() && now.place().cell.rowid < old.place().cell.rowid);
      HQL_TRY(compare(only_now ? nullptr : &old.place(), only_old ? nullptr : &now.place()));
      if (!only_now) HQL_TRY(old.next());
      if (!only_old) HQL_TRY(now.next());
    }
    return {};
  }

  Status by_key(const TouchedTable& pages) {
    std::map<Bytes, std::pair<PageNo, std::size_t>> old;
    for (const PageNo page : sorted(pages.before)) {
      HQL_TRY(for_cells(before_, page, [&](const Place& place, std::size_t number) -> Status {
        HQL_ASSIGN(key, key_of(before_, place));
        old.emplace(std::move(key), std::pair(page, number));
        if (old.size() <= kKeysMax) return {};
        return base::make_error(Code::kTooLarge, "a transaction has changed too many rows of table \"" +
                                                     before_.table->name + "\", which is WITHOUT ROWID");
      }));
    }
    for (const PageNo page : sorted(pages.after)) {
      HQL_TRY(for_cells(after_, page, [&](const Place& place, std::size_t) -> Status {
        HQL_ASSIGN(key, key_of(after_, place));
        const auto was = old.find(key);
        if (was == old.end()) return compare(nullptr, &place);
        const auto at = was->second;
        old.erase(was);
        HQL_ASSIGN(before, place_at(at));
        return compare(&before, &place);
      }));
    }
    for (const auto& [key, at] : old) {
      HQL_ASSIGN(before, place_at(at));
      HQL_TRY(compare(&before, nullptr));
    }
    return {};
  }

 private:
  using EachPlace = std::function<Status(const Place&, std::size_t number)>;
  static Status for_cells(const Side& side, PageNo page, const EachPlace& each) {
    HQL_ASSIGN(image, side.read(page));
    Place place{image, page, {}};
    HQL_ASSIGN(read, BtreePage::read(page, *place.image, side.form));
    for (std::size_t i = 0; i < read.count(); ++i) {
      HQL_ASSIGN(cell, read.cell(i));
      place.cell = cell;
      HQL_TRY(each(place, i));
    }
    return {};
  }
  static Result<Bytes> key_of(const Side& side, const Place& place) {
    HQL_ASSIGN(payload, payload_of(side, place, UINT64_MAX));
    return key_bytes(payload, side.table->key_size);
  }
  [[nodiscard]] Result<Place> place_at(const std::pair<PageNo, std::size_t>& at) const {
    HQL_ASSIGN(image, before_.read(at.first));
    Place place{image, at.first, {}};
    HQL_ASSIGN(read, BtreePage::read(at.first, *place.image, before_.form));
    HQL_ASSIGN(cell, read.cell(at.second));
    place.cell = cell;
    return place;
  }

  [[nodiscard]] Result<bool> same(const Place& before, const Place& after) const {
    const ByteView one = before.cell.bytes;
    const ByteView other = after.cell.bytes;
    // Then the rest of the row is in the same pages, too.
    if (std::equal(one.begin(), one.end(), other.begin(), other.end()) &&
        (before.cell.overflow == 0 || touched_.other_overflow.count(before.page) == 0))
      return true;
    return same_payload(before_, before, after_, after);
  }

  // One of the two may be null.
  Status compare(const Place* before, const Place* after) {
    if (before != nullptr && after != nullptr) {
      HQL_ASSIGN(equal, same(*before, *after));
      if (equal) return {};
    }
    const Place& any = after != nullptr ? *after : *before;
    RowChange change;
    if (any.cell.size == 0) return bad_page(any.page, "has a row without values");
    if (after_.table->has_rowid) change.rowid = any.cell.rowid;
    if (before != nullptr) {
      HQL_ASSIGN(row, row_of(before_, *before));
      change.before = std::move(row);
    }
    if (after != nullptr) {
      HQL_ASSIGN(row, row_of(after_, *after));
      change.after = std::move(row);
    }
    if (before != nullptr && after != nullptr && same_values(*change.before, *change.after)) return {};
    change.op = before == nullptr ? RowOp::kInsert : after == nullptr ? RowOp::kDelete : RowOp::kUpdate;
    return each_(change);
  }

  const Side before_;
  const Side after_;
  const Touched& touched_;
  const EachRow& each_;
};

}  // namespace

Status row_changes(const TableVersions& table, const TouchedTable& pages, const Touched& touched,
                   const PageChanges& changes, const Form& form, const EachRow& each) {
  Comparison comparison(table, touched, changes, form, each);
  return table.after->has_rowid ? comparison.by_rowid(pages) : comparison.by_key(pages);
}

}  // namespace changes
