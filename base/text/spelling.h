// Finds the name that a misspelt one may mean. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/ascii.h"

namespace base {

// Levenshtein distance.
inline std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = row[0]++;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t above = row[j];
      row[j] = std::min({row[j] + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)});
      diagonal = above;
    }
  }
  return row[b.size()];
}

// `; did you mean "transaction"?`, or "" if no name is near. The `known` names are in lower case.
inline std::string suggest_name(std::string_view typed, std::span<const std::string_view> known) {
  constexpr std::size_t kComparedMax = 40;  // bytes; no known name is as long
  const std::string lower = lower_case(std::string(typed.substr(0, kComparedMax)));
  std::size_t best = (lower.size() + 1) / 3 + 1;
  std::string_view nearest;
  for (const std::string_view name : known) {
    const std::size_t distance = edit_distance(lower, name);
    if (distance >= best) continue;
    best = distance;
    nearest = name;
  }
  return nearest.empty() ? "" : "; did you mean \"" + std::string(nearest) + "\"?";
}

}  // namespace base
