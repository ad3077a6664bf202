// Affinities: tells what SQLite's column affinity does to the values of imported rows. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "exec/transfer/report.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

enum class Typing : std::uint8_t { kFlexible, kStrict };  // of a table

class Affinities {
 public:
  // `table` has all its types, and must outlive this object.
  Affinities(const Table& table, Typing typing);

  // The value that the column stores for this cell.
  [[nodiscard]] Cell stored(const Cell& cell, std::size_t column) const;
  // Reports each value of the row that its column changes, and each that is unlike the others of a BOOLEAN column.
  void check(const Row& row, Report& report) const;

 private:
  enum class Affinity : std::uint8_t { kOther, kNumeric, kReal };
  static Affinity affinity_of(const std::string& type, Typing typing);

  const Table& table_;
  std::vector<Affinity> affinities_;  // by column
};

}  // namespace exec::transfer
