// A load generator (load.h) for SQLite. Each client has a connection.
//
//   load_sql CLIENTS SECONDS PAUSE_MS EXTENSION CONFIG URI SETUP READ WRITE_CHANCE STATEMENT...
//
// It loads EXTENSION, and runs or attaches to the node of CONFIG. Each connection runs SETUP once. READ is the reading request. These four may be
// empty. The main request runs the prepared statements in order, with a random key as ?1. As in pgbench, "\sleep N us" stands for the
// application's own work between two statements. Semicolons separate the statements of READ. WRITE_CHANCE is
// Plan::write_chance.
#include <sqlite3.h>

#include <chrono>
#include <cstdio>
#include <deque>
#include <optional>
#include <span>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "bench/load.h"

namespace {

constexpr int kBusyTimeoutMs = 30'000;

void must(sqlite3* db, int rc) {
  if (rc != SQLITE_OK) load::fail(sqlite3_errmsg(db));
}

class Connection {
 public:
  Connection(const char* uri, const char* setup, const char* read, std::span<char*> texts) {
    const int rc = sqlite3_open_v2(uri, &db_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, nullptr);
    must(db_, rc);
    sqlite3_busy_timeout(db_, kBusyTimeoutMs);
    must(db_, sqlite3_exec(db_, setup, nullptr, nullptr, nullptr));
    std::istringstream reads(read);
    for (std::string text; std::getline(reads, text, ';');) read_steps_.push_back(prepare(text.c_str()));
    for (const char* text : texts) steps_.push_back(prepare(text));
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  ~Connection() {
    for (const Step& step : steps_) sqlite3_finalize(step.statement);
    for (const Step& step : read_steps_) sqlite3_finalize(step.statement);
    sqlite3_close(db_);
  }

  bool has_read() const { return !read_steps_.empty(); }

  std::optional<load::Failure> request(load::Request which, int key) {
    for (const Step& step : which == load::Request::kRead ? read_steps_ : steps_) {
      if (step.statement == nullptr) {
        std::this_thread::sleep_for(std::chrono::microseconds(step.sleep_us));  // tidy: allow(sleep) the work
      } else if (auto failure = execute(step.statement, key)) {
        return failure;
      }
    }
    return std::nullopt;
  }

 private:
  struct Step {
    sqlite3_stmt* statement = nullptr;
    int sleep_us = 0;
  };

  Step prepare(const char* text) {
    Step step;
    if (std::sscanf(text, "\\sleep %d us", &step.sleep_us) != 1)
      must(db_, sqlite3_prepare_v2(db_, text, -1, &step.statement, nullptr));
    return step;
  }

  std::optional<load::Failure> execute(sqlite3_stmt* statement, int key) {
    if (sqlite3_bind_parameter_count(statement) > 0) sqlite3_bind_int(statement, 1, key);
    while (sqlite3_step(statement) == SQLITE_ROW) {
    }
    const int rc = sqlite3_reset(statement);
    if (rc == SQLITE_OK) return std::nullopt;
    load::Failure failure{
        rc == SQLITE_BUSY ? "refused" : "unknown",
        std::string(sqlite3_errmsg(db_)) + " (code " + std::to_string(sqlite3_extended_errcode(db_)) + ")"};
    if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
    return failure;
  }

  sqlite3* db_ = nullptr;
  std::vector<Step> read_steps_;
  std::vector<Step> steps_;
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
  if (count < 11)
    load::fail("usage: load_sql CLIENTS SECONDS PAUSE_MS EXTENSION CONFIG URI SETUP READ WRITE_CHANCE STATEMENT...");
  load::Plan plan(words);
  plan.write_chance = std::stod(words[9]);
  if (*words[4] != '\0') start_node(words[4], words[5]);
  std::deque<Connection> clients;
  while (clients.size() < plan.clients)
    clients.emplace_back(words[6], words[7], words[8], std::span(words + 10, words + count));
  load::run(clients, plan);
}
