// What a node and its jail say to each other comes back as it was, and damaged bytes are refused: the process may be at the mercy of a statement.
#include "exec/jail/jail_frames.h"

#include <gtest/gtest.h>

namespace exec {
namespace {

const base::Origin kOrigin{base::Incarnation{7}, 2, 300};

node::BatchResult result() {
  node::BatchResult out;
  out.outcome = {vfs::OutcomeKind::kCommitted, {base::Term{3}, base::Index{9}}, {}};
  out.changed = true;
  out.snapshot = {base::Term{3}, base::Index{8}};
  out.results.push_back({kOrigin, base::Bytes(5, std::byte{1})});
  base::Error error = base::make_error(base::Code::kSql, "no such table: t");
  error.sqlite_code = 1;
  out.results.push_back({kOrigin, error});
  return out;
}

TEST(JailFrames, EveryWord_ComesBackAsItWas) {
  for (const JailWord& word : {JailWord{}, JailWord{{Stage::kRuns, 5, 123'456}, {}}, JailWord{{}, result()}}) {
    const base::Bytes bytes = encode(word);
    const auto decoded = decode_jail_word(bytes);
    ASSERT_TRUE(decoded);
    EXPECT_EQ(encode(*decoded), bytes);
    EXPECT_EQ(decoded->progress.request, word.progress.request);
    EXPECT_EQ(decoded->progress.until, word.progress.until);
    ASSERT_EQ(decoded->result.has_value(), word.result.has_value());
    if (!decoded->result) continue;
    EXPECT_EQ(decoded->result->outcome.id, word.result->outcome.id);
    EXPECT_EQ(decoded->result->results[1].body.error().message, "no such table: t");
  }
  const base::Bytes bytes =
      encode(JailBatch{"app.db", base::DatabaseId{4}, {{kOrigin, base::Bytes(3), 99, 1}, {kOrigin, {}, 0, 0}}});
  const auto batch = decode_jail_batch(bytes);
  ASSERT_TRUE(batch);
  EXPECT_EQ(batch->database, "app.db");
  EXPECT_EQ(batch->id.value, 4u);
  ASSERT_EQ(batch->requests.size(), 2u);
  EXPECT_EQ(batch->requests[0].origin, kOrigin);
  EXPECT_EQ(batch->requests[0].deadline, 99);
  EXPECT_EQ(batch->requests[0].body.size(), 3u);
}

TEST(JailFrames, BytesThatEndEarlyOrGoOn_AreRefused) {
  base::Bytes bytes = encode(JailWord{{}, result()});
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_jail_word(base::ByteView(bytes).first(size))) << size;
  bytes.push_back({});
  EXPECT_FALSE(decode_jail_word(bytes));
  bytes[0] = std::byte{9};
  EXPECT_FALSE(decode_jail_word(bytes));
}

}  // namespace
}  // namespace exec
