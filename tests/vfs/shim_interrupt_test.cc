// Whether a function can see that its connection was interrupted (vfs/shim/interrupt.h).
// That reads the table of routines beyond the end that our header knows.
#include <gtest/gtest.h>

#include "tests/vfs/shim_world.h"
#include "vfs/shim/interrupt.h"

namespace shim_test {
namespace {

struct Seen {
  bool before = true;
  bool after = false;
};

void interrupt(sqlite3_context* context, int, sqlite3_value**) {
  auto& seen = *static_cast<Seen*>(sqlite3_user_data(context));
  sqlite3* const db = sqlite3_context_db_handle(context);
  seen.before = vfs::was_interrupted(db);
  sqlite3_interrupt(db);
  seen.after = vfs::was_interrupted(db);
}

TEST(ShimInterrupt, RunningFunction_SeesItWhereSqliteTells) {
  Db db(":memory:");
  Seen seen;
  sqlite3_create_function_v2(db.get(), "interrupt", 0, SQLITE_UTF8, &seen, interrupt, nullptr, nullptr, nullptr);
  for (int statement = 0; statement < 2; ++statement) {
    db.exec("SELECT interrupt()");
    EXPECT_FALSE(seen.before);
    EXPECT_EQ(seen.after, sqlite3_libversion_number() >= 3041000);
  }
}

}  // namespace
}  // namespace shim_test
