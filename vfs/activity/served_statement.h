// ServedStatement: within its life this thread runs SQL for a client of the node. So hql_activity shows the statement and its
// user, also if it reads no table (ARCHITECTURE 14). Callers: the executor and the HTTP server; exec/sandbox/sandbox.h ends the statement.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"

namespace vfs {

class Activity;
struct Client;

class ServedStatement {
 public:
  struct About {
    sqlite3* db = nullptr;  // need not be replicated
    base::NodeId node;
    std::string_view database;
    std::string_view user = {};
    const char* sql = "";
    std::uint64_t request = 0;        // for the executor: activity_id() of the forwarded request
    const Client* process = nullptr;  // that has sent it, if that is another one
    bool has_full_access = false;
  };

  explicit ServedStatement(const About& about);
  ~ServedStatement();
  ServedStatement(const ServedStatement&) = delete;
  ServedStatement& operator=(const ServedStatement&) = delete;

  // The innermost one of this thread, or null.
  static ServedStatement* current();
  // A compiled statement is about to run.
  void begin_run(const char* sql);
  // kInterrupted after hql_cancel(). Any thread.
  [[nodiscard]] base::Status may_go_on() const;
  // Of the statements of a forwarded request. "": none took a measurable time.
  std::string longest_sql();

 private:
  std::unique_ptr<Activity> own_;  // if the database is not replicated
  Activity* activity_ = nullptr;
  ServedStatement* const outer_;
};

}  // namespace vfs
