// See checkout.h. Any thread.
#include "tests/support/checkout.h"

namespace test_support {

std::string in_checkout(std::string_view relative) { return std::string(HQL_CHECKOUT "/").append(relative); }

}  // namespace test_support
