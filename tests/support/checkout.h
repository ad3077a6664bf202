// Where the checkout is that a test binary was built from. Only checkout.cc knows the absolute path, so the compiler cache has all other test
// code for every checkout. Any thread.
#pragma once

#include <string>
#include <string_view>

namespace test_support {

// The absolute path of `relative`, which is a path from the top of the checkout.
std::string in_checkout(std::string_view relative);

}  // namespace test_support
