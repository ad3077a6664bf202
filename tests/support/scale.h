// How long tests with loops and seeds run: HQL_TEST_SCALE=few|ci|hour|night (docs/internals/testing.md, "How long").
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>

namespace test_support {

// In percent of `ci`, which is what an unset variable means: 20, 100, 2000 or 20000. An unknown word ends the program.
int scale_percent();

// `ci` loops, or what the scale makes of them: at least 1.
template <std::integral Count>
Count scaled(Count ci) {
  return std::max<Count>(1, ci * static_cast<Count>(scale_percent()) / 100);
}

// The same, for loops of which a sanitizer needs only `few`.
template <std::integral Count>
Count scaled(Count ci, Count few) {
  return scale_percent() < 100 ? few : scaled(ci);
}

// HQL_SEED if it is set. Otherwise the same seed each time at the scales `few` and `ci`, and a new one in longer runs.
std::uint64_t choose_seed();

}  // namespace test_support
