// The pragmas that would stop replication, and what they do instead (ARCHITECTURE 5.1). SQL threads, inside SQLite.

#include <cstring>
#include <string>

#include "base/log.h"
#include "base/text/ascii.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

bool same(const char* a, const char* b) { return a != nullptr && base::equals_ignoring_case(a, b); }

}  // namespace

// `value` is SQLite's own copy of the argument, which it reads again
// after this call. It has at least one character, quotes included.
void restrict_pragma(char** arguments) {
  const char* const pragma = arguments[1];
  char* const value = arguments[2];
  if (base::starts_with_ignoring_case(pragma, "hql_"))
    base::tell_once(std::string("hiqlite: PRAGMA ") + pragma +
                    " has no effect: libhiqlite has no pragmas; use its SQL functions or URI parameters");
  if (value == nullptr) return;
  // No mode has the name "?". So SQLite changes nothing and only returns the present mode.
  if (same(pragma, "journal_mode") || same(pragma, "locking_mode")) std::memcpy(value, "?", sizeof "?");
}

}  // namespace vfs
