// The table that gets rows, and how a reader of CSV or JSON gives them. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "exec/results.h"
#include "exec/transfer/options.h"

namespace exec::transfer {

// What a column makes of a field of CSV, which has no types.
enum class Kind : std::uint8_t {
  kText,     // TEXT affinity
  kNumber,   // INTEGER or REAL affinity, DECIMAL, NUMERIC: other text is a mistake
  kAny,      // no type, BLOB, DATE, ...
  kBoolean,  // as kAny, but true and false are 1 and 0
  kEnum,     // as kAny, but a leading apostrophe is removed: exports of earlier releases have one before each text
  kUnknown,  // of a new table, while its values are looked at
};
Kind kind_of(std::string_view declared_type);
// Whether a REAL holds every integer of this size.
inline bool fits_real(std::int64_t integer) {
  constexpr std::int64_t kExactMax = std::int64_t{1} << 53;
  return integer >= -kExactMax && integer <= kExactMax;
}

// What a table that exists shows about the values of a column (exec/transfer/column_habits.h).
struct Habit {
  std::string word = {};  // a truth value as text, such as "t"
  bool has_number = false;
  bool has_list = false;  // text such as "38,40"

  // Whether the column has only words like this one: "f" goes with "t", and "false" does not.
  [[nodiscard]] bool keeps_word(std::string_view text) const;
};

struct TableColumn {
  std::string name;
  std::string type;
  Kind kind = Kind::kUnknown;
  bool is_generated = false;
  Habit habit = {};
};

inline constexpr char kIgnoreAdvice[] = "; the option `ignore` leaves a column out";

class Table {
 public:
  // One that does not exist has no columns.
  Table(std::string name, std::vector<TableColumn> columns, bool is_view);

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] bool is_new() const { return is_new_; }
  [[nodiscard]] bool is_view() const { return is_view_; }
  [[nodiscard]] const std::vector<TableColumn>& columns() const { return columns_; }
  // Letter case does not count. Nor do spaces for underscores, or around the name, if only one column fits.
  [[nodiscard]] std::optional<std::size_t> find(std::string_view name) const;
  // The same, but a new table gets the column. kArgument: lists the columns that there are.
  base::Result<std::size_t> column_named(std::string_view name);
  void set_type(std::size_t column, const std::string& type);
  // Obeys the option `types`. kArgument: a column is missing, or the table exists with another type.
  base::Status choose_types(const std::vector<ChosenType>& types);

 private:
  void add(TableColumn column);
  [[nodiscard]] base::Error missing(std::string_view name) const;

  std::string name_;
  bool is_new_ = false;
  bool is_view_ = false;
  std::vector<TableColumn> columns_;
  std::map<std::string, std::size_t> by_name_;                     // in small ASCII letters, as SQLite compares
  std::map<std::string, std::optional<std::size_t>> by_likeness_;  // nothing: several columns
};

struct Row {
  std::vector<std::size_t> columns;  // of the table
  std::vector<Cell> cells;           // one for each of these
  std::uint64_t line = 0;            // where it begins
};
using TakeRow = std::function<base::Status(const Row&)>;

}  // namespace exec::transfer
