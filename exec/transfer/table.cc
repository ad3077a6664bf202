// See table.h.
#include "exec/transfer/table.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/utf8.h"
#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/report.h"

namespace exec::transfer {
namespace {

// Latin-1, Greek and Cyrillic. towlower() would depend on the locale of the host.
std::uint32_t small_letter(std::uint32_t point) {
  if ((point >= 0xc0 && point <= 0xde) || (point >= 0x391 && point <= 0x3ab) || (point >= 0x410 && point <= 0x42f))
    return point + 0x20;
  return point >= 0x400 && point <= 0x40f ? point + 0x50 : point;
}

// "First Name ", "first-name" and "FIRST_NAME" are alike.
std::string likeness_of(std::string_view name) {
  const std::string text = base::lower_case(std::string(name));
  std::string out;
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::uint32_t point = static_cast<unsigned char>(text[at]);
    const bool has_two_bytes = (point & 0xe0U) == 0xc0 && at + 1 < text.size();
    if (has_two_bytes) point = (point & 0x1fU) << 6U | (static_cast<unsigned char>(text[++at]) & 0x3fU);
    if (point <= ' ' || point == '_' || point == '-' || (has_two_bytes && point == 0xa0)) continue;
    if (has_two_bytes)
      base::append_utf8(out, small_letter(point));
    else
      out += text[at];
  }
  return out;
}

}  // namespace

// SQLite's "Determination Of Column Affinity". POINT and INTERVAL have INTEGER affinity by accident.
Kind kind_of(std::string_view declared_type) {
  const std::string type = base::lower_case(std::string(declared_type));
  const auto has = [&type](std::initializer_list<const char*> parts) {
    return std::any_of(parts.begin(), parts.end(),
                       [&](const char* part) { return type.find(part) != std::string::npos; });
  };
  if (has({"int"})) return has({"point", "interval"}) ? Kind::kAny : Kind::kNumber;
  if (has({"char", "clob", "text"})) return Kind::kText;
  if (has({"bool"})) return Kind::kBoolean;
  if (has({"enum"})) return Kind::kEnum;
  return !has({"blob"}) && has({"real", "floa", "doub", "dec", "num", "money"}) ? Kind::kNumber : Kind::kAny;
}

bool Habit::keeps_word(std::string_view text) const {
  const auto pair_of = [](std::string_view each) { return each.size() == 1 ? 0 : true_or_false_in(each) ? 1 : 2; };
  return !word.empty() && !has_number && boolean_in(text) && pair_of(text) == pair_of(word);
}

Table::Table(std::string name, std::vector<TableColumn> columns, bool is_view)
    : name_(std::move(name)), is_new_(columns.empty()), is_view_(is_view) {
  for (TableColumn& column : columns) add(std::move(column));
}

void Table::add(TableColumn column) {
  by_name_[base::lower_case(column.name)] = columns_.size();
  const auto [like, is_first] = by_likeness_.emplace(likeness_of(column.name), columns_.size());
  if (!is_first) like->second.reset();
  columns_.push_back(std::move(column));
}

std::optional<std::size_t> Table::find(std::string_view name) const {
  if (const auto same = by_name_.find(base::lower_case(std::string(name))); same != by_name_.end()) return same->second;
  const auto like = by_likeness_.find(likeness_of(name));
  return like == by_likeness_.end() || is_new_ ? std::nullopt : like->second;
}

base::Result<std::size_t> Table::column_named(std::string_view name) {
  constexpr std::size_t kColumnsMax = 2000;  // SQLITE_MAX_COLUMN
  constexpr std::size_t kNameMax = 1000;
  if (const auto found = find(name)) return *found;
  if (is_new_ &&
      (columns_.size() >= kColumnsMax || name.size() > kNameMax || name.find('\0') != std::string_view::npos))
    return base::make_error(
        base::Code::kArgument,
        cited(name) + ": a new table may have 2000 columns, with names of 1000 bytes and no zero byte");
  if (is_new_) {
    add({.name = std::string(name)});
    return columns_.size() - 1;
  }
  return missing(name);
}

base::Error Table::missing(std::string_view name) const {
  constexpr std::size_t kListedMax = 300;  // bytes
  std::string list;
  for (const TableColumn& column : columns_) {
    list += list.empty() ? "" : ", ";
    const bool is_full = list.size() > kListedMax;
    list += is_full ? "..." : cited(column.name);
    if (is_full) break;
  }
  return base::make_error(base::Code::kArgument,
                          "the table " + cited(name_) + " has no column " + cited(name) + "; it has " + list);
}

void Table::set_type(std::size_t column, const std::string& type) {
  columns_[column].type = type;
  columns_[column].kind = kind_of(type);
}

base::Status Table::choose_types(const std::vector<ChosenType>& types) {
  std::map<std::size_t, std::string> chosen;  // by column
  for (const ChosenType& each : types) {
    if (each.column == "*") {
      for (std::size_t i = 0; i < columns_.size(); ++i) chosen.emplace(i, each.type);
    } else if (const auto column = find(each.column)) {
      chosen[*column] = each.type;
    } else {
      return base::make_error(base::Code::kArgument, "the option `types`: " + missing(each.column).message);
    }
  }
  for (const auto& [column, type] : chosen) {
    if (is_new_) set_type(column, type);
    if (!base::equals_ignoring_case(columns_[column].type, type))
      return base::make_error(base::Code::kArgument,
                              "the option `types` asks for " + type + ", but the table exists, and its column " +
                                  cited(columns_[column].name) + " has the type " + cited(columns_[column].type) +
                                  "; leave the option out, or name a new table");
  }
  return {};
}

}  // namespace exec::transfer
