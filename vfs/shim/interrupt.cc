// See interrupt.h.
#include "vfs/shim/interrupt.h"

#include <cstddef>

namespace vfs {
namespace {

constexpr int kVersionIsInterrupted = 3041000;

#if SQLITE_VERSION_NUMBER < 3041000
static_assert(SQLITE_VERSION_NUMBER >= 3040000, "the table of routines ends with value_encoding since 3.40");

// The table of a newer host goes on where that of our header ends.
struct NewerRoutines {
  sqlite3_api_routines known;
  int (*is_interrupted)(sqlite3*);
};
static_assert(offsetof(NewerRoutines, is_interrupted) == sizeof(sqlite3_api_routines));

int is_interrupted(sqlite3* db) { return reinterpret_cast<const NewerRoutines*>(sqlite3_api)->is_interrupted(db); }
#else
int is_interrupted(sqlite3* db) { return sqlite3_is_interrupted(db); }
#endif

}  // namespace

bool was_interrupted(sqlite3* db) {
  return sqlite3_libversion_number() >= kVersionIsInterrupted && is_interrupted(db) != 0;
}

}  // namespace vfs
