// hql_poll() in the process of a node whose loop stands still for longer than the call waits.
#include <gtest/gtest.h>

#include <future>
#include <string>

#include "ext/functions/functions.h"
#include "ext/runtime.h"
#include "ext/target.h"
#include "server/owned_node.h"
#include "tests/base/temp_dir.h"

namespace ext {
namespace {

// The first value, or the text of the error.
std::string value_of(sqlite3* db, const std::string& sql) {
  sqlite3_stmt* statement = nullptr;
  const bool has_row = sqlite3_prepare_v2(db, sql.c_str(), -1, &statement, nullptr) == SQLITE_OK &&
                       sqlite3_step(statement) == SQLITE_ROW;
  const char* const text =
      has_row ? reinterpret_cast<const char*>(sqlite3_column_text(statement, 0)) : sqlite3_errmsg(db);
  std::string value = text != nullptr ? text : "NULL";
  sqlite3_finalize(statement);
  return value;
}

void let_a_poll_time_out(sqlite3* db) {
  std::promise<void> stands;
  std::promise<void> go_on;
  target_of(db).owned.lock()->use([&stands, wait = go_on.get_future().share()](node::Node& node) {
    node.listen(1, "", [&stands, wait](const base::Status&) {  // the loop's own thread refuses this topic
      stands.set_value();
      wait.wait();
    });
  });
  stands.get_future().wait();
  const std::string timed_out = value_of(db, "SELECT hql_poll(0)");
  go_on.set_value();
  EXPECT_NE(timed_out.find("HQL_TIMEOUT"), std::string::npos) << timed_out;
}

TEST(LatePoll, AnswerAfterTheTimeout_NextPollGetsTheMessage) {
  const testing_base::TempDir dir;
  const auto started = start_node(R"({"data_dir": ")" + dir / "data" + "\"}");
  ASSERT_TRUE(started) << started.error().message;
  sqlite3* db = nullptr;
  ASSERT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
  ASSERT_TRUE(register_functions(db));
  let_a_poll_time_out(db);  // its late answer is an error, which no later poll gets
  EXPECT_EQ(value_of(db, "SELECT hql_listen('t')"), "1");
  EXPECT_EQ(value_of(db, "SELECT hql_poll(0)"), "NULL");
  EXPECT_EQ(value_of(db, "SELECT hql_notify('t', 'first')"), "1");
  EXPECT_EQ(value_of(db, "SELECT hql_notify('t', 'second')"), "2");

  let_a_poll_time_out(db);

  const std::string next = "SELECT hql_poll(60000) ->> 'payload'";
  EXPECT_EQ(value_of(db, next), "first");
  EXPECT_EQ(value_of(db, next), "second");
  EXPECT_EQ(value_of(db, "SELECT hql_poll(0)"), "NULL");
  EXPECT_EQ(sqlite3_close(db), SQLITE_OK);
  stop_all_nodes();
}

}  // namespace
}  // namespace ext
