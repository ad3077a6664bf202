// A load generator (load.h) that loads the extension, and runs or attaches to a node. Each client has a connection.
//
//   load_sql CLIENTS SECONDS EXTENSION CONFIG URI STATEMENT...
//
// A request runs the prepared statements in order, with a random key as ?1.
#include <sqlite3.h>

#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "bench/load.h"

namespace {

constexpr int kBusyTimeoutMs = 30'000;

void must(sqlite3* db, int rc) {
  if (rc != SQLITE_OK) load::fail(sqlite3_errmsg(db));
}

class Connection {
 public:
  Connection(const char* uri, std::span<char*> texts) {
    const int rc = sqlite3_open_v2(uri, &db_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, nullptr);
    must(db_, rc);
    sqlite3_busy_timeout(db_, kBusyTimeoutMs);
    for (const char* text : texts) must(db_, sqlite3_prepare_v2(db_, text, -1, &statements_.emplace_back(), nullptr));
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  ~Connection() {
    for (sqlite3_stmt* statement : statements_) sqlite3_finalize(statement);
    sqlite3_close(db_);
  }

  std::optional<load::Failure> request(int key) {
    for (sqlite3_stmt* statement : statements_) {
      if (sqlite3_bind_parameter_count(statement) > 0) sqlite3_bind_int(statement, 1, key);
      while (sqlite3_step(statement) == SQLITE_ROW) {
      }
      if (const int rc = sqlite3_reset(statement); rc != SQLITE_OK) {
        load::Failure failure{
            rc == SQLITE_BUSY ? "refused" : "unknown",
            std::string(sqlite3_errmsg(db_)) + " (code " + std::to_string(sqlite3_extended_errcode(db_)) + ")"};
        if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
        return failure;
      }
    }
    return std::nullopt;
  }

 private:
  sqlite3* db_ = nullptr;
  std::vector<sqlite3_stmt*> statements_;
};

void start_node(const char* extension, const char* config) {
  sqlite3* db = nullptr;
  char* error = nullptr;
  sqlite3_open(":memory:", &db);
  sqlite3_enable_load_extension(db, 1);
  if (sqlite3_load_extension(db, extension, nullptr, &error) != SQLITE_OK) load::fail(error);
  char* sql = sqlite3_mprintf("SELECT hql_start(%Q); SELECT hql_barrier()", config);
  must(db, sqlite3_exec(db, sql, nullptr, nullptr, nullptr));
  sqlite3_free(sql);
}

}  // namespace

int main(int count, char** words) {
  if (count < 7) load::fail("usage: load_sql CLIENTS SECONDS EXTENSION CONFIG URI STATEMENT...");
  start_node(words[3], words[4]);
  std::deque<Connection> clients;
  for (int left = std::stoi(words[1]); left > 0; --left)
    clients.emplace_back(words[5], std::span(words + 6, words + count));
  load::run(clients, std::stod(words[2]));
}
