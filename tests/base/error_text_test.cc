// The facts of an error that has come over the wire or through SQLite (base/text/error_text.h).
#include "base/text/error_text.h"

#include <gtest/gtest.h>

#include "base/error_bytes.h"
#include "base/error_facts.h"

namespace base {
namespace {

constexpr char kCancelled[] =
    "database a: the statement or its transaction was cancelled by hql_cancel(); it is not applied";

ErrorFacts facts_after_wire(const Error& error) {
  Writer out;
  write_error(out, error);
  Reader in(out.view());
  return facts_of(read_error(in));
}

TEST(ErrorText, Facts_AfterTheWire_AreRestored) {
  EXPECT_TRUE(facts_after_wire({Code::kInterrupted, kCancelled}).cancelled);
  EXPECT_TRUE(facts_after_wire({Code::kInterrupted, kCancelled}).states_outcome);
  EXPECT_FALSE(facts_after_wire({Code::kRefused, "hql_cancel() is not possible in an import"}).cancelled);
  EXPECT_FALSE(facts_after_wire({Code::kInterrupted, "the client has gone"}).cancelled);
  EXPECT_FALSE(facts_after_wire({Code::kInterrupted, "the client has gone"}).states_outcome);
  EXPECT_TRUE(facts_after_wire({Code::kCorrupt, "a forwarded request is malformed; do all nodes"}).malformed_request);
  EXPECT_FALSE(facts_after_wire({Code::kCorrupt, "a forwarded answer is malformed; do all nodes"}).malformed_request);
}

TEST(ErrorText, Code_AfterSqlite_NeedsTheTextAndTheNumber) {
  const auto text = to_string(make_error(Code::kInterrupted, kCancelled));
  const Error ours = restore_code({Code::kSql, text, extended_code(Code::kInterrupted)});
  EXPECT_EQ(ours.message, kCancelled);
  EXPECT_TRUE(facts_of(ours).cancelled);
  EXPECT_EQ(restore_code({Code::kSql, text, 1}).code, Code::kSql);
}

}  // namespace
}  // namespace base
