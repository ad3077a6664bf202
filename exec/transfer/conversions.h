// Conversions: counts the values that an import stores in another form than the file has, by column and kind. A value
// type, any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "exec/results.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

enum class Conversion : std::uint8_t {
  kNull,
  kBlob,
  kBoolean,
  kInfinity,
  kDecimalComma,
  kThousands,
  kPadding,
  kExponent,
  kRounded,
  kApostrophe,
  kNested,
  kAffinity,  // stays the last
};

class Conversions {
 public:
  struct Origin {
    const Table& table;
    std::size_t column;
    std::uint64_t line;
  };
  // The first value of a column and kind is kept as the example. Later values only count.
  void add(Conversion conversion, const Origin& origin, std::string_view written, const Cell& stored);
  // line 2, and 5 more: "19,25" became 19.25 in the column "price" (decimal comma)
  [[nodiscard]] std::vector<std::string> texts() const;

 private:
  struct Count {
    std::string example;
    std::uint64_t first_line = 0;
    std::uint64_t values = 0;
  };
  std::vector<std::array<Count, static_cast<std::size_t>(Conversion::kAffinity) + 1>> counts_;  // by column
};

}  // namespace exec::transfer
