// Fills the table of routines from the system's SQLite, as a host would. For targets that link it.
#pragma once

#include "base/sqlite.h"
#include "tests/fuzz/fuzz.h"

#undef sqlite3_auto_extension
#undef sqlite3_cancel_auto_extension
#undef sqlite3_close
#undef sqlite3_open

namespace fuzz {

extern "C" inline int take_api(sqlite3*, char**, const sqlite3_api_routines* api) {
  sqlite3_api = api;
  return 0;
}

inline void load_sqlite_api() {
  if (sqlite3_api != nullptr) return;
  const auto entry = reinterpret_cast<void (*)()>(take_api);
  sqlite3* db = nullptr;
  FUZZ_REQUIRE(sqlite3_auto_extension(entry) == 0);
  FUZZ_REQUIRE(sqlite3_open(":memory:", &db) == 0);
  FUZZ_REQUIRE(sqlite3_close(db) == 0);
  FUZZ_REQUIRE(sqlite3_cancel_auto_extension(entry) == 1);
}

}  // namespace fuzz
