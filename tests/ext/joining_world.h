// What the tests of exec/joining.h share: real SQLite over a node without a log (tests/vfs/shim_world.h), SQL functions that join, and what each
// log entry carries.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "cache/joined.h"
#include "exec/joining.h"
#include "ext/functions/sql_function.h"
#include "tests/vfs/shim_world.h"

namespace ext {

using shim_test::World;

// test_notify(topic): as hql_notify() does inside a transaction; outside it returns 'now'.
inline void test_notify(sqlite3_context* context, int, sqlite3_value** values) noexcept {
  sqlite3* const db = sqlite3_context_db_handle(context);
  if (!exec::joins(db)) return give_text(context, "now");
  const auto* const topic = reinterpret_cast<const char*>(sqlite3_value_text(values[0]));
  if (const auto joined = exec::join(db, cache::Notify{topic, std::int64_t{1}}); !joined) fail(context, joined.error());
}

// test_fence(key, token) -> 1
inline void test_fence(sqlite3_context* context, int, sqlite3_value** values) noexcept {
  const auto* const key = reinterpret_cast<const char*>(sqlite3_value_text(values[0]));
  const auto fenced =
      exec::fence(sqlite3_context_db_handle(context), key, static_cast<std::uint64_t>(sqlite3_value_int64(values[1])));
  fenced ? sqlite3_result_int(context, 1) : fail(context, fenced.error());
}

struct Db : shim_test::Db {
  explicit Db(const std::string& name, int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI)
      : shim_test::Db(name, flags) {
    EXPECT_TRUE(exec::register_joining(get()));
    EXPECT_EQ(sqlite3_create_function(get(), "test_notify", 1, kActs, nullptr, test_notify, nullptr, nullptr),
              SQLITE_OK);
    EXPECT_EQ(sqlite3_create_function(get(), "test_fence", 2, kActs, nullptr, test_fence, nullptr, nullptr), SQLITE_OK);
  }
};

class Joining : public testing::Test {
 public:
  Joining() : db("app.db") {
    EXPECT_EQ(db.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, x)"), SQLITE_OK) << db.message();
    take_entries();
  }
  // What each transaction carries from now on, as text: "[job:17] a b".
  void take_entries() {
    world.gate().decide([this](const pages::Tx& tx) -> std::optional<vfs::Outcome> {
      entries.push_back(text(tx.header.joined));
      return std::nullopt;
    });
  }
  static std::string text(base::ByteView bytes) {
    const auto joined = cache::decode_joined(bytes);
    if (!joined) return "malformed";
    std::string all;
    for (const cache::Fence& fence : joined->fences) all += "[" + fence.key + ":" + std::to_string(fence.token) + "] ";
    for (const cache::Command& command : joined->commands) all += std::get<cache::Notify>(command).topic + " ";
    if (!all.empty()) all.pop_back();
    return all;
  }
  using Entries = std::vector<std::string>;

  World world;
  Entries entries;
  Db db;
};

}  // namespace ext
