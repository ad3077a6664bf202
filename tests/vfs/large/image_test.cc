// Large transactions: frames that are staged before the commit, and checkpoints in steps.
#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>

#include "base/fault.h"
#include "tests/vfs/image_history.h"

namespace image_test {
namespace {

constexpr std::uint32_t kParts = 4;
constexpr std::uint64_t kShortWal = 64 << 10;
constexpr const char* kChangeAll = "UPDATE t SET v = randomblob(3000)";

// A table of 100 pages, all in the database file.
struct Large : ::testing::Test {
  Large() : node(dir.path()) {}
  void SetUp() override {
    node.wal_file_max = kShortWal;
    ASSERT_OK(node.create(source.create()));
    ASSERT_OK(
        node.publish(source.transact("CREATE TABLE t AS WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT "
                                     "100) SELECT zeroblob(3000) v FROM c")));
    ASSERT_OK(node.checkpoint());
    before = joined(source.image());
  }
  // The next transaction of the source. Its publication counts the parts that it reads.
  pages::PublishJob staged_chain(std::uint32_t staged = kParts) {
    pages::PublishJob job = source.transact_chain(kChangeAll, kParts);
    job.read_parts = [this, read = job.read_parts](std::uint32_t first, const pages::PartsDone& done) {
      ++parts_read;
      read(first, done);
    };
    for (std::uint32_t part = 0; part < staged; ++part) EXPECT_EQ(*node.stage(source.parts[part]), part + 1);
    return job;
  }
  void expect_published(const pages::PublishJob& job, std::uint32_t reads) {
    parts_read = 0;
    ASSERT_OK(node.publish(job));
    EXPECT_EQ(parts_read, reads);
    EXPECT_TRUE(seen(node.path()) == joined(source.image()));
  }
  [[nodiscard]] std::uint64_t wal_size() const { return std::filesystem::file_size(node.path() + "-wal"); }

  TempDir dir;
  Source source;
  Node node;
  base::Bytes before;
  std::uint32_t parts_read = 0;
};

TEST_F(Large, StagedFrames_AreInTheWalAndInvisible) {
  const pages::PublishJob job = staged_chain();
  EXPECT_GT(wal_size(), 60U * 4096);
  EXPECT_TRUE(seen(node.path()) == before);
  const TempDir crashed;
  copy_database(dir.path(), crashed.path());
  EXPECT_TRUE(seen(crashed.path() + "/app.db") == before);
  expect_published(job, 0);
}

TEST_F(Large, PartsThatAreNotStaged_AreWrittenByThePublication) { expect_published(staged_chain(1), kParts - 1); }

TEST_F(Large, PartOutOfOrder_IsIgnored) {
  const pages::PublishJob job = staged_chain(2);
  EXPECT_EQ(*node.stage(source.parts[3]), 2U);
  EXPECT_EQ(*node.stage(source.parts[0]), 2U);
  expect_published(job, 2);
}

TEST_F(Large, CheckpointsAndRest_LeaveStagedFrames) {
  const pages::PublishJob job = staged_chain();
  node->rest();
  ASSERT_OK(node.checkpoint());
  EXPECT_EQ(node->run_checkpoint(vfs::CheckpointMode::kTruncate, INT64_MAX).error().code, base::Code::kBusy);
  EXPECT_TRUE(seen(node.path()) == before);
  expect_published(job, 0);
}

TEST_F(Large, OldLibraryOrAFailedWrite_DiscardsStagedFrames) {
  pages::PublishJob job = staged_chain(2);
  FakeConnection old;
  ASSERT_OK(lock_at_once(*node, old));
  EXPECT_EQ(node.stage(source.parts[2]).error().code, base::Code::kRefused);
  node->unlock_writer(old);
  expect_published(job, kParts);

  job = staged_chain(2);
  ASSERT_OK(base::arm_faults("image.wal_write:eio:1"));
  EXPECT_EQ(node.stage(source.parts[2]).error().code, base::Code::kIo);
  base::disarm_faults();
  expect_published(job, kParts);
}

TEST_F(Large, ChainThatIsNeverCommitted_LeavesNothing) {
  pages::TxPart part{base::DatabaseId(1), {base::Incarnation(9), 1, 1}, {}, {}, 0, {}};
  for (pages::PageNo page = 1; page <= 200; ++page) part.patches.push_back({page, pages::PatchKind::kZeros, {}});
  ASSERT_OK(node.stage(base::share(pages::encode(part))));
  expect_published(source.transact("UPDATE t SET v = 1 WHERE rowid = 1"), 0);
  node->unstage();
  ASSERT_OK(node.sync_point());  // behind the work of that lane
  EXPECT_LT(wal_size(), kShortWal);

  part.patches.back().kind = pages::PatchKind::kRuns;  // made on a state that has this page
  EXPECT_FALSE(node.stage(base::share(pages::encode(part))));
  EXPECT_EQ(node->status().state, pages::ImageState::kOk);
  expect_published(staged_chain(), 0);
}

TEST_F(Large, ChainsInARow_ReuseTheWal) {
  for (int chain = 0; chain < 5; ++chain) expect_published(staged_chain(), 0);
  EXPECT_LT(wal_size(), 2 * before.size());
}

TEST_F(Large, CheckpointInSteps_KeepsEverySnapshot) {
  ASSERT_OK(node.publish(source.transact(kChangeAll)));
  int steps = 0;
  for (bool goes_on = true; goes_on; ++steps) {
    const base::Bytes state = joined(source.image());
    Plain reader(node.path(), SQLITE_OPEN_READONLY);
    ASSERT_EQ(reader.exec("BEGIN; SELECT 1 FROM sqlite_schema"), SQLITE_OK);
    expect_published(source.transact("UPDATE t SET v = randomblob(3000) WHERE rowid % 40 = " + std::to_string(steps)),
                     0);
    const base::Status step = node.checkpoint_step();
    goes_on = !step;
    ASSERT_TRUE(step || step.error().code == base::Code::kBusy);
    ASSERT_TRUE(reader.serialize() == state) << steps;
  }
  EXPECT_GT(steps, 5);
  ASSERT_OK(node.checkpoint());
  EXPECT_EQ(wal_size(), 0U);
  EXPECT_TRUE(seen(node.path()) == joined(source.image()));
}

TEST_F(Large, CheckpointInSteps_StopsAtAnOlderReader) {
  for (const bool reads_wal : {false, true}) {
    if (reads_wal) ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES (1)")));
    const base::Bytes state = joined(source.image());
    Plain reader(node.path(), SQLITE_OPEN_READONLY);
    ASSERT_EQ(reader.exec("BEGIN; SELECT 1 FROM sqlite_schema"), SQLITE_OK);
    ASSERT_OK(node.publish(source.transact(kChangeAll)));
    ASSERT_OK(node.checkpoint());
    EXPECT_TRUE(reader.serialize() == state) << reads_wal;
    ASSERT_EQ(reader.exec("COMMIT"), SQLITE_OK);
    ASSERT_OK(node.checkpoint());
    EXPECT_EQ(wal_size(), 0U);
  }
}

TEST_F(Large, LongWal_IsCutInStepsBesideCommits) {
  ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES (1)")));
  std::filesystem::resize_file(node.path() + "-wal", 100 << 20);
  int steps = 0;
  for (; !node.checkpoint_step(); ++steps) expect_published(source.transact("INSERT INTO t VALUES (2)"), 0);
  EXPECT_GT(steps, 3);
  EXPECT_LE(wal_size(), kShortWal);
}

}  // namespace
}  // namespace image_test
