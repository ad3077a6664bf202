// The executor (ARCHITECTURE 5.3) on real SQLite, over a node without a log (tests/vfs/shim_world.h): what a batch leaves in the entry, in the
// database and in the hands of its callers.
#include "exec/executor.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "exec/request.h"
#include "exec/results.h"
#include "tests/vfs/shim_world.h"

namespace exec {
namespace {

using node::BatchResult;
using node::ExecuteRequest;
using shim_test::Db;
using shim_test::World;
using vfs::OutcomeKind;

Request execute(const std::string& sql, std::vector<Value> params = {}) {
  return {RequestKind::kExecute, 0, 0, {{sql, std::move(params)}}};
}
Request insert(std::int64_t id) { return execute("INSERT INTO t VALUES (?1)", {id}); }

// Gives the executor's connection an hql_notify() that finds no room.
extern "C" int register_too_large(sqlite3* db, char**, const sqlite3_api_routines*) {
  const auto call = [](sqlite3_context* context, int, sqlite3_value**) {
    vfs::set_last_error(base::make_error(base::Code::kTooLarge, "too large"));
    sqlite3_result_error(context, "too large", -1);
    sqlite3_result_error_code(context, base::extended_code(base::Code::kTooLarge));
  };
  return sqlite3_create_function(db, "hql_notify", 0, SQLITE_UTF8, nullptr, call, nullptr, nullptr);
}

class ExecutorTest : public ::testing::Test {
 protected:
  ExecutorTest() : db_("app.db") {
    EXPECT_EQ(db_.exec("CREATE TABLE t(id INTEGER PRIMARY KEY)"), SQLITE_OK) << base::to_string(vfs::last_error());
    ExecutorParams params;
    params.gate = &world_.gate();
    params.loop = &world_.loop();
    params.node = base::NodeId(1);
    params.fence = [this](sqlite3* db, const std::string& key, std::uint64_t token) {
      fences_.push_back(key + " " + std::to_string(token) + (sqlite3_get_autocommit(db) == 0 ? "" : " outside"));
      return fence_answer_;
    };
    params.find_answer = [this](const std::string& key) {
      const auto found = answers_.find(key);
      return found != answers_.end() ? std::optional(found->second) : std::nullopt;
    };
    params.keep_answer = [this](sqlite3*, const std::string& key, base::Bytes answer) {
      kept_.emplace_back(key, std::move(answer));
      return base::ok();
    };
    factory_ = make_executors(params);
    executor_ = factory_->make("app.db", base::DatabaseId(1));
  }

  // Runs the batch to its end; the origins are numbered from 1.
  BatchResult run(const std::vector<Request>& requests) {
    std::vector<ExecuteRequest> batch;
    for (const Request& request : requests) batch.push_back({origin(batch.size() + 1), encode(request)});
    return run_raw(std::move(batch));
  }
  BatchResult run_raw(std::vector<ExecuteRequest> batch) {
    const std::size_t count = batch.size();
    std::promise<BatchResult> ended;
    executor_->run(std::move(batch), [&ended](BatchResult result) { ended.set_value(std::move(result)); });
    BatchResult result = ended.get_future().get();
    EXPECT_EQ(result.results.size(), count);
    for (std::size_t i = 0; i < result.results.size(); ++i) EXPECT_EQ(result.results[i].origin, origin(i + 1));
    return result;
  }
  static base::Origin origin(std::size_t number) { return {base::Incarnation(9), 1, number}; }

  // Rows changed, or the text of the error.
  static std::string said(const BatchResult& result, std::size_t at) {
    const auto& body = result.results.at(at).body;
    if (!body) return body.error().message;
    const auto answer = decode_answer(*body);
    return answer ? std::to_string(answer->rows_changed) + answer->json : "undecodable";
  }
  std::size_t entries() { return world_.gate().committed("app.db").size(); }
  // Numbers of the requests that the last entry answers.
  std::set<std::uint64_t> answered() {
    std::set<std::uint64_t> out;
    const std::vector<pages::Tx> all = world_.gate().committed("app.db");
    for (const pages::RequestRecord& record : all.back().requests) {
      EXPECT_TRUE(decode_answer(record.result));
      EXPECT_TRUE(out.insert(record.origin.sequence).second);
    }
    return out;
  }
  std::string ids() { return db_.rows("SELECT group_concat(id) FROM (SELECT id FROM t ORDER BY id)"); }

  std::map<std::string, base::Bytes> answers_;             // as of transactions that are committed
  std::vector<std::pair<std::string, base::Bytes>> kept_;  // that were added to transactions
  std::vector<std::string> fences_;                        // that were asked for
  base::Status fence_answer_;
  World world_;
  Db db_;
  std::unique_ptr<node::ExecutorFactory> factory_;
  std::unique_ptr<node::Executor> executor_;
};

TEST_F(ExecutorTest, ManyRequests_AreOneEntryThatNamesEach) {
  constexpr std::size_t kCount = 200;
  const std::size_t before = entries();
  std::vector<Request> requests;
  for (std::size_t i = 1; i <= kCount; ++i) requests.push_back(insert(static_cast<std::int64_t>(i)));
  const BatchResult result = run(requests);
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
  EXPECT_TRUE(result.changed);
  for (std::size_t i = 0; i < kCount; ++i) EXPECT_EQ(said(result, i), "1");
  EXPECT_EQ(entries(), before + 1);
  EXPECT_EQ(answered().size(), kCount);
  EXPECT_EQ(db_.rows("SELECT count(*), sum(id) FROM t"), "200|20100");
}

// Each caller gets its own error, and the entry answers only those that it carries.
TEST_F(ExecutorTest, FailedRequests_LeaveTheOthersAlone) {
  const std::size_t before = entries();
  std::vector<ExecuteRequest> batch;
  for (const Request& request : {insert(1), insert(1), execute("INSERT INTO missing VALUES (1)"), insert(2)})
    batch.push_back({origin(batch.size() + 1), encode(request)});
  batch.push_back({origin(5), base::Bytes(3, std::byte{0xff})});  // hostile
  batch.push_back({origin(6), encode(insert(3))});
  const BatchResult result = run_raw(std::move(batch));
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
  EXPECT_EQ(said(result, 0), "1");
  EXPECT_EQ(said(result, 1), "UNIQUE constraint failed: t.id");
  EXPECT_EQ(said(result, 2), "no such table: missing");
  EXPECT_EQ(said(result, 3), "1");
  EXPECT_FALSE(result.results[4].body);
  EXPECT_EQ(said(result, 5), "1");
  EXPECT_EQ(entries(), before + 1);
  EXPECT_EQ(answered(), (std::set<std::uint64_t>{1, 4, 6}));
  EXPECT_EQ(ids(), "1,2,3");
}

// SQLite would take the memory for it first.
TEST_F(ExecutorTest, ValueBeyondATransactionsSize_FailsItsRequestAlone) {
  const BatchResult result = run({insert(1), execute("INSERT INTO t SELECT length(zeroblob(300000000))"), insert(2)});
  EXPECT_EQ(said(result, 1), "string or blob too big");
  EXPECT_EQ(ids(), "1,2");
}

// OR ROLLBACK ends the transaction of all: the others are run again, in one entry still.
TEST_F(ExecutorTest, OrRollback_EndsOnlyItself) {
  const std::size_t before = entries();
  const BatchResult result = run({insert(1), insert(2), execute("INSERT OR ROLLBACK INTO t VALUES (1)"), insert(3)});
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
  EXPECT_EQ(said(result, 2), "UNIQUE constraint failed: t.id");
  for (const std::size_t at : {0u, 1u, 3u}) EXPECT_EQ(said(result, at), "1");
  EXPECT_EQ(entries(), before + 1);
  EXPECT_EQ(answered(), (std::set<std::uint64_t>{1, 2, 4}));
  EXPECT_EQ(ids(), "1,2,3");
}

// OR FAIL keeps what it did before the failure; a request that failed leaves nothing.
TEST_F(ExecutorTest, OrFail_LeavesNothingBehind) {
  const BatchResult result = run({insert(1), execute("INSERT OR FAIL INTO t VALUES (7), (1), (8)"), insert(2)});
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
  EXPECT_EQ(said(result, 1), "UNIQUE constraint failed: t.id");
  EXPECT_EQ(answered(), (std::set<std::uint64_t>{1, 3}));
  EXPECT_EQ(ids(), "1,2");
}

// SQLite forgets what a trigger has changed when its statement fails.
TEST_F(ExecutorTest, OrFailInATrigger_LeavesNothingBehind) {
  ASSERT_EQ(db_.exec("CREATE VIEW v AS SELECT 1 AS x"), SQLITE_OK);
  ASSERT_EQ(db_.exec("CREATE TRIGGER r INSTEAD OF INSERT ON v BEGIN INSERT OR FAIL INTO t VALUES (7), (1), (8); END"),
            SQLITE_OK);
  for (int round = 1; round <= 2; ++round) {  // compiled, then from the cache
    const BatchResult result =
        run({insert(round == 1 ? 1 : 3), execute("INSERT INTO v VALUES (1)"), insert(1 + round * 3)});
    EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
    EXPECT_EQ(said(result, 1), "UNIQUE constraint failed: t.id");
    EXPECT_EQ(answered(), (std::set<std::uint64_t>{1, 3}));
    EXPECT_EQ(ids(), round == 1 ? "1,4" : "1,3,4,7");
  }
}

TEST_F(ExecutorTest, DeferredForeignKey_FailsItsOwnRequest) {
  ASSERT_EQ(db_.exec("CREATE TABLE c(id REFERENCES t(id) DEFERRABLE INITIALLY DEFERRED)"), SQLITE_OK);
  Request orphan = execute("INSERT INTO c VALUES (99)");
  orphan.foreign_keys = 1;
  const BatchResult result = run({insert(1), orphan, insert(2), execute("INSERT INTO c VALUES (98)")});
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
  EXPECT_EQ(said(result, 1), "FOREIGN KEY constraint failed");
  EXPECT_EQ(said(result, 3), "1") << "its caller does not enforce foreign keys";
  EXPECT_EQ(answered(), (std::set<std::uint64_t>{1, 3, 4}));
  EXPECT_EQ(ids(), "1,2");
  EXPECT_EQ(db_.rows("SELECT group_concat(id) FROM c"), "98");
}

TEST_F(ExecutorTest, Transaction_IsAllOrNothing) {
  Request good{RequestKind::kTransaction, 0, 0, {{"INSERT INTO t VALUES (1)", {}}, {"INSERT INTO t VALUES (2)", {}}}};
  Request bad{RequestKind::kTransaction, 0, 0, {{"INSERT INTO t VALUES (3)", {}}, {"INSERT INTO t VALUES (1)", {}}}};
  const BatchResult result = run({good, bad});
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kCommitted);
  EXPECT_TRUE(result.results[0].body);
  EXPECT_FALSE(result.results[1].body);
  EXPECT_EQ(ids(), "1,2");
}

// The results of a request of kind kEach or kAll as text.
class Told final : public ResultSink {
 public:
  std::string text;
  void columns(const std::vector<Column>& columns) override {
    for (const Column& column : columns) text += column.name + ":" + column.type + " ";
  }
  bool row(const std::vector<Cell>& cells) override {
    for (const Cell& cell : cells)
      text += cell.type == SQLITE_INTEGER ? std::to_string(cell.integer) + " " : std::string(cell.text) + " ";
    return true;
  }
  void done(const Done& done) override {
    text += std::to_string(done.rows_changed) + "/" + std::to_string(done.last_rowid) + "; ";
  }
  void failed(const std::string& message) override { text += message + "; "; }
};

std::string told(const BatchResult& result, std::size_t at) {
  const auto& body = result.results.at(at).body;
  if (!body) return body.error().message;
  const auto answer = decode_answer(*body);
  Told sink;
  EXPECT_TRUE(answer && read_results(answer->json, sink));
  return sink.text;
}

TEST_F(ExecutorTest, EachStatement_CountsForItself) {
  ASSERT_EQ(db_.exec("CREATE TABLE c(id REFERENCES t(id) DEFERRABLE INITIALLY DEFERRED)"), SQLITE_OK);
  Request each{RequestKind::kEach,
               0,
               1,
               {{"INSERT INTO t VALUES (:id)", {std::int64_t{5}}, {"id"}},
                {"INSERT OR FAIL INTO t VALUES (7), (5), (8)", {}},
                {"INSERT INTO c VALUES (99)", {}},
                {"INSERT INTO missing VALUES (1)", {}},
                {"INSERT INTO t VALUES (?1) RETURNING id, 'x' AS y", {std::int64_t{6}}},
                {"INSERT INTO t VALUES (9); DELETE FROM t WHERE id = 9", {}}}};
  const BatchResult result = run({insert(1), each, insert(2)});
  EXPECT_EQ(told(result, 1),
            "1/5; UNIQUE constraint failed: t.id; FOREIGN KEY constraint failed; no such table: missing; "
            "id:INTEGER y: 6 x 1/6; 2/9; ");
  EXPECT_EQ(answered(), (std::set<std::uint64_t>{1, 2, 3}));
  EXPECT_EQ(ids(), "1,2,5,6");
  EXPECT_EQ(db_.rows("SELECT count(*) FROM c"), "0");
}

// What ends the transaction of everybody ends the whole request, and nothing but that.
TEST_F(ExecutorTest, EachStatement_OneThatEndsTheTransaction_FailsItsRequest) {
  const Request each{
      RequestKind::kEach, 0, 0, {{"INSERT INTO t VALUES (5)", {}}, {"INSERT OR ROLLBACK INTO t VALUES (1)", {}}}};
  const BatchResult result = run({insert(1), each, insert(2)});
  EXPECT_EQ(told(result, 1), "UNIQUE constraint failed: t.id");
  EXPECT_EQ(ids(), "1,2");
}

TEST_F(ExecutorTest, AllStatements_EndWithTheOneThatFailed) {
  const std::vector<Statement> statements = {
      {"INSERT INTO t VALUES (5)", {}}, {"INSERT INTO t VALUES (1)", {}}, {"INSERT INTO t VALUES (6)", {}}};
  const BatchResult result = run({insert(1), {RequestKind::kAll, 0, 0, statements}, insert(2)});
  EXPECT_EQ(told(result, 1), "1/5; UNIQUE constraint failed: t.id; ");
  EXPECT_EQ(ids(), "1,2");
  EXPECT_EQ(told(run({{RequestKind::kAll, 0, 0, {statements[0], statements[2]}}}), 0), "1/5; 1/6; ");
  EXPECT_EQ(ids(), "1,2,5,6");
}

TEST_F(ExecutorTest, NamedParameters_AreFoundByAnySign) {
  const auto with = [&](const std::string& sql, std::vector<std::string> names) {
    std::vector<Value> values(names.size(), Value(std::int64_t{3}));
    return told(run({{RequestKind::kEach, 0, 0, {{sql, std::move(values), std::move(names)}}}}), 0);
  };
  EXPECT_EQ(with("SELECT :a + @b + $c + ?4 AS n", {"a", "b", "c", ""}), "n: 12 0/0; ");
  EXPECT_EQ(with("SELECT :a AS n", {":a", "unused"}), "n: 3 0/0; ");
  EXPECT_EQ(with("SELECT :a + :b AS n", {"a"}), "no value was given for the parameter :b");
}

// Its fence is asked for inside its transaction, and goes with the request when that fails.
TEST_F(ExecutorTest, FencedRequest_IsAloneAndFailsWithItsFence) {
  Request fenced = insert(1);
  fenced.fences = {{"job", 7}};
  const auto needs_own_batch = [this](const base::Bytes& body) {
    return executor_->needs_own_batch({origin(1), body});
  };
  EXPECT_TRUE(needs_own_batch(encode(fenced)));
  EXPECT_FALSE(needs_own_batch(encode(insert(1))));
  EXPECT_FALSE(needs_own_batch({}));
  EXPECT_EQ(said(run({fenced}), 0), "1");
  EXPECT_EQ(said(run({fenced}), 0), "UNIQUE constraint failed: t.id");
  EXPECT_EQ(fences_, (std::vector<std::string>{"job 7", "job 7"}));
  fence_answer_ = base::make_error(base::Code::kArgument, "no such key");
  fenced.statements = insert(2).statements;
  EXPECT_EQ(said(run({fenced}), 0), "no such key");
  EXPECT_EQ(ids(), "1");
}

// They share an entry with others, and a repeat that comes with the first one is not applied. One that failed may come again.
TEST_F(ExecutorTest, RequestsWithAKey_ShareTheirBatch_AndAreAppliedOnce) {
  const auto with_key = [](std::int64_t id, const std::string& key) {
    Request request = insert(id);
    request.once = key;
    return request;
  };
  const std::size_t before = entries();
  const BatchResult result =
      run({with_key(1, "a"), with_key(2, "b"), with_key(1, "a"), with_key(3, "b"), with_key(2, "c"), with_key(2, "c")});
  EXPECT_EQ(said(result, 0) + said(result, 1) + said(result, 2), "111");
  EXPECT_NE(said(result, 3).find("another request"), std::string::npos);
  EXPECT_EQ(said(result, 4), "UNIQUE constraint failed: t.id");
  EXPECT_EQ(said(result, 5), "UNIQUE constraint failed: t.id");
  EXPECT_EQ(ids(), "1,2");
  EXPECT_EQ(entries(), before + 1);
  ASSERT_EQ(kept_.size(), 2U);
  answers_.insert(kept_.begin(), kept_.end());
  EXPECT_EQ(said(run({with_key(1, "a")}), 0), "1");  // another batch
  EXPECT_EQ(kept_.size(), 2U);
}

// What several requests do to caches and the like can be too much for the entry that they share. The node then runs each alone.
TEST_F(ExecutorTest, ChangesThatDoNotFitTogether_RefuseTheBatchAndNotOneOfIt) {
  const auto entry = reinterpret_cast<void (*)()>(register_too_large);
  ASSERT_EQ(sqlite3_auto_extension(entry), SQLITE_OK);
  const Request notify{RequestKind::kReturning, 0, 0, {{"SELECT hql_notify()", {}}}};
  const BatchResult together = run({insert(1), notify});
  EXPECT_EQ(together.outcome.error.code, base::Code::kTooLarge);
  EXPECT_EQ(together.outcome.kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(ids(), "NULL");
  const BatchResult alone = run({notify});
  EXPECT_EQ(alone.outcome.error.message, "");
  EXPECT_EQ(said(alone, 0), "too large");
  sqlite3_cancel_auto_extension(entry);
}

TEST_F(ExecutorTest, BatchThatOnlyReads_MakesNoEntry) {
  ASSERT_EQ(run({insert(5)}).outcome.kind, OutcomeKind::kCommitted);
  const std::size_t before = entries();
  Request query{RequestKind::kReturning, 0, 0, {{"SELECT id FROM t", {}}}};
  const BatchResult result = run({query, execute("DELETE FROM t WHERE id = 6")});
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(result.outcome.error.message, "");
  EXPECT_FALSE(result.changed);
  EXPECT_GT(result.snapshot.index, base::Index{0});
  EXPECT_EQ(said(result, 0), "0[{\"id\":5}]");
  EXPECT_EQ(said(result, 1), "0");
  EXPECT_EQ(entries(), before);
}

// What the log did not take, or may not have taken, nobody is told to have happened, and it is not in the database; the next batch is.
TEST_F(ExecutorTest, BatchThatIsNotCommitted_AnswersNobody) {
  const std::vector<std::pair<OutcomeKind, base::Code>> outcomes = {
      {OutcomeKind::kUnknown, base::Code::kUnknownOutcome}, {OutcomeKind::kNotApplied, base::Code::kNoQuorum}};
  std::int64_t number = 0;
  for (const auto& [kind, code] : outcomes) {
    const std::size_t before = entries();
    world_.gate().fail_all(kind, code, "on purpose");
    const BatchResult failed = run({insert(100), insert(101)});
    EXPECT_EQ(failed.outcome.kind, kind);
    EXPECT_TRUE(failed.changed);
    for (const auto& each : failed.results) {
      ASSERT_FALSE(each.body);
      EXPECT_EQ(each.body.error().code, code);
    }
    world_.gate().commit_all();
    EXPECT_EQ(entries(), before);
    EXPECT_EQ(run({insert(++number)}).outcome.kind, OutcomeKind::kCommitted);
    EXPECT_EQ(entries(), before + 1);
  }
  EXPECT_EQ(ids(), "1,2");
}

// The first batch may come when the node is being stopped. An open that starts a node would wait for the end of that stop, and the stop for
// the executor.
TEST_F(ExecutorTest, OpenWhileTheNodeStops_StartsNoNode) {
  std::atomic<int> starts = 0;
  vfs::set_autostart([&starts]() -> base::Status {
    ++starts;
    return base::ok();
  });
  world_.unbind();
  const BatchResult result = run({insert(1)});
  vfs::set_autostart({});
  EXPECT_EQ(result.outcome.kind, OutcomeKind::kNotApplied);
  EXPECT_FALSE(result.results[0].body);
  EXPECT_EQ(starts, 0);
}

}  // namespace
}  // namespace exec
