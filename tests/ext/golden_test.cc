// Golden bytes of the operations of the local socket, one after the other in one file, and of their replies.
#include "tests/base/golden.h"

#include <gtest/gtest.h>

#include "client/rpc/call.h"
#include "tests/ext/turn_samples.h"

namespace ext {
namespace {

using testing_base::check_golden;
using testing_base::Damage;
using testing_base::expect_damage;
using testing_base::reencoded;

base::Bytes bytes_of(std::string_view text) { return base::copy_of(base::view_of(text)); }

// Every argument is set: what an operation does not have must not travel.
rpc::Call sample(rpc::Op op) { return {op, "app.db", 0x0102030405060708, 10'000, bytes_of("request"), "key", 2'000}; }

void expect_golden_calls(const std::string& name, rpc::Op first, rpc::Op last) {
  base::Bytes all;
  std::vector<std::size_t> sizes;
  for (auto op = static_cast<unsigned>(first); op <= static_cast<unsigned>(last); ++op) {
    const base::Bytes bytes = rpc::encode(sample(static_cast<rpc::Op>(op)));
    all.insert(all.end(), bytes.begin(), bytes.end());
    sizes.push_back(bytes.size());
  }
  const base::Bytes golden = check_golden(name, all);
  ASSERT_EQ(golden.size(), all.size());
  base::ByteView rest = golden;
  for (const std::size_t size : sizes) {
    SCOPED_TRACE("operation " + std::to_string(std::to_integer<int>(rest[0])));
    expect_damage(rest.first(size), Damage::kNoticed, reencoded(rpc::decode_call));
    base::Bytes longer = base::copy_of(rest.first(size));
    longer.push_back(std::byte{0});
    EXPECT_FALSE(rpc::decode_call(longer));
    rest = rest.subspan(size);
  }
}

TEST(Golden, Calls_AreVersion1) { expect_golden_calls("calls_v1", rpc::Op::kStatus, rpc::Op::kKvScan); }

TEST(Golden, ResumeCommit_IsVersion1) {
  expect_golden_calls("resume_commit_v1", rpc::Op::kResumeCommit, rpc::Op::kResumeCommit);
}

TEST(Golden, BackupRanges_IsVersion1) {
  expect_golden_calls("backup_ranges_v1", rpc::Op::kBackupRanges, rpc::Op::kBackupRanges);
}

TEST(Golden, TurnCalls_AreVersion1) { expect_golden_calls("turn_calls_v1", rpc::Op::kTakeTurn, rpc::Op::kFindCommit); }

TEST(Golden, TruncateWal_IsVersion1) {
  expect_golden_calls("truncate_wal_v1", rpc::Op::kTruncateWal, rpc::Op::kTruncateWal);
}

TEST(Golden, OutcomeCalls_AreVersion1) {
  expect_golden_calls("outcome_calls_v1", rpc::Op::kReserveCommand, rpc::Op::kWaitReadable);
}

TEST(Golden, LaterCalls_AreVersion1) {
  expect_golden_calls("later_calls_v1", rpc::Op::kFreshen, rpc::Op::kReportIndex);
}

// A write that waits for such a call has not begun.
TEST(Call, ReadWithoutAnAnswer_TimesOut_AWriteIsUnknown) {
  const base::Error lost = base::make_error(base::Code::kUnknownOutcome, "no answer");
  const base::Error gone = base::make_error(base::Code::kNotStarted, "no owner");
  EXPECT_EQ(rpc::final_error({rpc::Op::kWaitReadable}, {}, lost).code, base::Code::kTimeout);
  EXPECT_EQ(rpc::final_error({rpc::Op::kWaitReadable}, lost, gone).code, base::Code::kNotStarted);
  EXPECT_EQ(rpc::final_error({rpc::Op::kExecute}, {}, gone).code, base::Code::kNotStarted);
  EXPECT_EQ(rpc::final_error({rpc::Op::kExecute}, lost, gone).code, base::Code::kUnknownOutcome);
  EXPECT_EQ(rpc::final_error({rpc::Op::kApply}, {}, lost).code, base::Code::kUnknownOutcome);
}

template <class Value>
void expect_golden_value(const std::string& name, const Value& value, base::Result<Value> (*decode)(base::ByteView)) {
  base::Bytes bytes = check_golden(name, rpc::encode(value));
  expect_damage(bytes, Damage::kNoticed, [decode](base::ByteView damaged) -> std::optional<base::Bytes> {
    const auto found = decode(damaged);
    if (!found) return std::nullopt;
    return rpc::encode(*found);
  });
  bytes.push_back(std::byte{0});
  EXPECT_FALSE(decode(bytes)) << name;
}

TEST(Golden, LockRequest_IsVersion1) {
  expect_golden_value("turn_wish_v1", turn_samples::wish(), rpc::decode_lock_request);
  expect_golden_value("turn_wish_default_v1", vfs::LockRequest(), rpc::decode_lock_request);
  expect_golden_value("turn_wish_fenced_v1", vfs::LockRequest{.fence = 0x0123456789abcdef}, rpc::decode_lock_request);
}

TEST(Golden, Turn_IsVersion1) { expect_golden_value("turn_v1", turn_samples::turn(), rpc::decode_turn); }

TEST(Golden, Change_IsVersion1) { expect_golden_value("change_v1", turn_samples::change(), rpc::decode_change); }

TEST(Golden, Commit_IsVersion1) {
  expect_golden_value("commit_v1", turn_samples::committed(), rpc::decode_commit);
  expect_golden_value("commit_refused_v1", turn_samples::refused(), rpc::decode_commit);
}

TEST(Golden, LostCommit_IsVersion1) {
  expect_golden_value("lost_commit_v1", turn_samples::lost_commit(), rpc::decode_lost_commit);
}

TEST(Call, UnknownOperation_IsRefusedByItsNumber) {
  for (const unsigned op : {0u, static_cast<unsigned>(std::size(rpc::kOperations)) + 1, 255u}) {
    const auto call = rpc::decode_call(base::Bytes{static_cast<std::byte>(op)});
    ASSERT_FALSE(call) << op;
    EXPECT_EQ(call.error().code, base::Code::kProtocol);
    EXPECT_NE(call.error().message.find("operation " + std::to_string(op)), std::string::npos) << call.error().message;
  }
}

TEST(Golden, Executed_IsVersion1) {
  const base::Bytes bytes =
      check_golden("executed_v1", rpc::encode(rpc::Executed{base::Index{12}, true, bytes_of("answer")}));
  expect_damage(bytes, Damage::kNoticed, reencoded(rpc::decode_executed));
}

TEST(Golden, Number_IsVersion1) {
  const base::Bytes bytes = check_golden("number_v1", rpc::encode_number(0x0102030405060708));
  expect_damage(bytes, Damage::kNoticed, [](base::ByteView damaged) -> std::optional<base::Bytes> {
    const auto number = rpc::decode_number(damaged);
    if (!number) return std::nullopt;
    return rpc::encode_number(*number);
  });
}

TEST(Golden, Found_IsVersion1) {
  const base::Bytes bytes = check_golden("found_v1", rpc::encode(rpc::Found{std::string("text"), base::Index{12}}));
  expect_damage(bytes, Damage::kNoticed, reencoded(rpc::decode_found));
}

TEST(Golden, Value_IsVersion1) {
  const base::Bytes bytes = check_golden("value_v1", rpc::encode_value(base::Blob{bytes_of("value")}));
  expect_damage(bytes, Damage::kNoticed, [](base::ByteView damaged) -> std::optional<base::Bytes> {
    const auto value = rpc::decode_value(damaged);
    if (!value) return std::nullopt;
    return rpc::encode_value(*value);
  });
}

TEST(Executed, RowsLost_AreAnErrorOnlyWhereRowsWereAskedFor) {
  const exec::Request counting{exec::RequestKind::kExecute, 0, 0, {{"DELETE FROM t", {}}}};
  const exec::Request returning{exec::RequestKind::kReturning, 0, 0, {{"DELETE FROM t RETURNING id", {}}}};
  const base::Bytes lost = rpc::encode(rpc::Executed{base::Index{12}, true, exec::encode(exec::Answer{3, 0, ""})});
  ASSERT_TRUE(rpc::answer_in(lost, counting));
  EXPECT_EQ(rpc::answer_in(lost, counting)->rows_changed, 3);
  ASSERT_FALSE(rpc::answer_in(lost, returning));
  EXPECT_EQ(rpc::answer_in(lost, returning).error().code, base::Code::kCommitted);
  const base::Bytes kept = rpc::encode(rpc::Executed{base::Index{12}, false, exec::encode(exec::Answer{1, 0, "[]"})});
  EXPECT_TRUE(rpc::answer_in(kept, returning));
}

}  // namespace
}  // namespace ext
