// See scale.h. Any thread.
#include "tests/support/scale.h"

#include <cstdlib>
#include <random>
#include <string_view>

#include "base/check.h"

namespace test_support {

int scale_percent() {
  const char* const text = std::getenv("HQL_TEST_SCALE");
  const std::string_view scale = text == nullptr ? "ci" : text;
  if (scale == "few") return 20;
  if (scale == "hour") return 2000;
  if (scale == "night") return 20000;
  CHECK(scale == "ci");
  return 100;
}

std::uint64_t choose_seed() {
  if (const char* const text = std::getenv("HQL_SEED")) return std::strtoull(text, nullptr, 10);
  return scale_percent() <= 100 ? 1 : std::random_device{}();  // tidy: allow(rand) printed with a failure
}

}  // namespace test_support
