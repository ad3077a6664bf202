// Runs each line of its input as SQL on the database that its argument names. test_static_writers.py links it statically.
// It answers "ok" and the last value, or "error", the extended code and its text. After an error no transaction is open.
#include <sqlite3.h>
#include <stdio.h>

enum { kLineSize = 1024, kValueSize = 64, kBusyTimeoutMs = 10000 };

static int keep_value(void* kept, int count, char** values, char** names) {
  (void)count;
  (void)names;
  snprintf(kept, kValueSize, "%s", values[0] != NULL ? values[0] : "NULL");
  return 0;
}

int main(int count, char** words) {
  sqlite3* db = NULL;
  if (count != 2 || sqlite3_open(words[1], &db) != SQLITE_OK) return 1;
  sqlite3_busy_timeout(db, kBusyTimeoutMs);
  char line[kLineSize];
  while (fgets(line, sizeof line, stdin) != NULL) {
    char value[kValueSize] = "";
    if (sqlite3_exec(db, line, keep_value, value, NULL) == SQLITE_OK) {
      printf("ok %s\n", value);
    } else {
      printf("error %d %s\n", sqlite3_extended_errcode(db), sqlite3_errmsg(db));
      if (!sqlite3_get_autocommit(db) && sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL) != SQLITE_OK) return 1;
    }
    fflush(stdout);
  }
  return sqlite3_close(db) != SQLITE_OK;
}
