// How long a test waits for something that must happen. It only catches a hang, so it is far beyond what a slow, busy
// machine needs.
#pragma once

#include "base/ids.h"

namespace test_support {

inline constexpr int kPatienceSeconds = 120;
inline constexpr int kPatienceMs = 1000 * kPatienceSeconds;
inline constexpr base::Micros kPatience = kPatienceSeconds * base::kSecond;

}  // namespace test_support
