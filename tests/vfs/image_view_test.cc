// Views of a database for copies, and a state that comes from another node (vfs/image/page_view.cc, DatabaseImpl::replace).
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <future>
#include <thread>

#include "tests/support/patience.h"
#include "tests/support/scale.h"
#include "tests/vfs/image_fixture.h"

namespace image_test {
namespace {

using ViewPtr = std::shared_ptr<pages::PageView>;

base::Result<ViewPtr> ask_for_view(Node& node) {
  std::promise<base::Result<ViewPtr>> answer;
  node->view([&answer](base::Result<ViewPtr> view) { answer.set_value(std::move(view)); });
  return answer.get_future().get();
}

// Busy: the applier has WRITER and waits for the disk.
ViewPtr view_of(Node& node) {
  const base::Micros deadline = base::posix_env().now() + test_support::kPatience;
  auto view = ask_for_view(node);
  while (!view && view.error().code == base::Code::kBusy && base::posix_env().now() < deadline)
    view = ask_for_view(node);
  EXPECT_TRUE(view) << view.error().message;
  return view ? *view : nullptr;
}

base::Status replace(Node& node, pages::Replacement state) {
  std::promise<base::Status> answer;
  node->replace(std::move(state), [&answer](const base::Status& status) { answer.set_value(status); });
  return answer.get_future().get();
}

base::Bytes bytes_of(pages::PageView& view, std::uint32_t page_size = 4096) {
  base::Bytes all;
  base::Bytes page(page_size);
  for (pages::PageNo number = 1; number <= view.sums().page_count(); ++number) {
    EXPECT_TRUE(view.read(number, page));
    all.insert(all.end(), page.begin(), page.end());
  }
  return all;
}

base::Result<pages::PageSums> hashes_of(Node& node) {
  std::promise<base::Result<pages::PageSums>> answer;
  node->hashes([&answer](base::Result<pages::PageSums> hashes) { answer.set_value(std::move(hashes)); });
  return answer.get_future().get();
}

// Everything that `from` has and who has these hashes has not.
pages::Replacement difference(const ViewPtr& from, const pages::PageSums& to) {
  pages::Replacement state;
  state.at = from->at();
  state.digest = from->sums().digest();
  state.size = from->sums().page_count();
  for (pages::PageNo page = 1; page <= state.size; ++page)
    if (from->sums().at(page) != to.at(page)) state.pages.push_back(page);
  state.read = [from](pages::PageNo page, base::MutableByteView out) { return from->read(page, out); };
  return state;
}

struct TwoNodes : FreshDatabase {
  TwoNodes() : other(other_dir.path()) {}
  void SetUp() override {
    FreshDatabase::SetUp();
    ASSERT_OK(other.create(source.create()));
  }
  TempDir other_dir;
  Node other;
};

TEST_F(FreshDatabase, View_WhileTransactionsArePublishedAndCheckpointed_IsOneStateOfTheLog) {
  source.keep_images();
  ASSERT_OK(node.publish(source.transact("CREATE TABLE t(x, y); CREATE INDEX i ON t(y)")));
  std::atomic<bool> done{false};
  std::atomic<int> views{0};
  std::thread writer([&] {
    const int count = std::min(300, test_support::scaled(300));
    for (int i = 0; i < count; ++i) {
      while (views < 5 * i / count) std::this_thread::yield();  // it does not run away from a reader that stands still
      EXPECT_TRUE(node.publish(
          source.transact("INSERT INTO t VALUES(randomblob(3000), " + std::to_string(i * 7919 % 300) + ")")));
      if (i % 20 == 0) {
        EXPECT_TRUE(node.checkpoint());
      }
    }
    done = true;
  });
  std::vector<std::pair<base::Index, base::Bytes>> seen;
  while (!done) {
    const ViewPtr view = view_of(node);
    if (view != nullptr) seen.emplace_back(view->at().index, bytes_of(*view));
    ++views;
  }
  writer.join();
  EXPECT_GT(seen.size(), 3U);
  for (const auto& [index, bytes] : seen)
    EXPECT_TRUE(base::text_of(bytes) == base::text_of(source.bytes_at(index))) << "entry " << index.value;
}

TEST_F(FreshDatabase, ViewThatIsHeld_StaysWhileTheWalIsRestartedOrGrows) {
  source.keep_images();
  ASSERT_OK(node.publish(source.transact("CREATE TABLE t(x)")));
  ASSERT_OK(node.checkpoint());  // everything is in the database file: the view does without the WAL
  const ViewPtr all_backfilled = view_of(node);
  ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES(randomblob(20000))")));
  const ViewPtr from_wal = view_of(node);
  for (int i = 0; i < 30; ++i) {
    ASSERT_OK(node.publish(source.transact("UPDATE t SET x = randomblob(20000)")));
    ASSERT_OK(node.checkpoint());
  }
  EXPECT_TRUE(bytes_of(*all_backfilled) == source.bytes_at(all_backfilled->at().index));
  EXPECT_TRUE(bytes_of(*from_wal) == source.bytes_at(from_wal->at().index));
}

TEST_F(FreshDatabase, ViewOfADatabaseThatCloses_SaysSo) {
  const ViewPtr view = view_of(node);
  node.close();
  base::Bytes page(4096);
  EXPECT_EQ(view->read(1, page).error().code, base::Code::kStopped);
}

TEST_F(TwoNodes, Replace_IsOneTransactionForReaders_AndTheLogGoesOnAfterIt) {
  ASSERT_OK(node.publish(source.transact("CREATE TABLE t(x)")));
  for (int i = 0; i < 20; ++i) ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES(randomblob(5000))")));
  Plain reader(other.path());
  EXPECT_EQ(reader.value("SELECT count(*) FROM sqlite_schema"), "0");
  ASSERT_OK(replace(other, difference(view_of(node), *hashes_of(other))));
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "20");
  EXPECT_EQ(reader.value("PRAGMA integrity_check"), "ok");
  EXPECT_EQ(other->status().applied, source.last());
  EXPECT_EQ(other->status().digest, source.digest());
  const pages::PublishJob next = source.transact("DELETE FROM t WHERE rowid > 3; VACUUM");
  ASSERT_OK(node.publish(next));
  ASSERT_OK(other.publish(next));
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "3");
}

TEST_F(TwoNodes, ReplaceByAShorterState_CutsTheDatabase) {
  const pages::PublishJob grown = source.transact("CREATE TABLE t(x); INSERT INTO t VALUES(randomblob(100000))");
  ASSERT_OK(node.publish(grown));
  ASSERT_OK(other.publish(grown));
  ASSERT_OK(node.publish(source.transact("DROP TABLE t; VACUUM")));
  ASSERT_OK(replace(other, difference(view_of(node), *hashes_of(other))));
  EXPECT_EQ(other->status().page_count, node->status().page_count);
  EXPECT_EQ(Plain(other.path()).value("PRAGMA integrity_check"), "ok");
}

TEST_F(TwoNodes, ReplaceWithAWrongPage_ChangesNothing) {
  ASSERT_OK(node.publish(source.transact("CREATE TABLE t(x); INSERT INTO t VALUES(1)")));
  pages::Replacement state = difference(view_of(node), *hashes_of(other));
  state.read = [read = state.read](pages::PageNo page, base::MutableByteView out) -> base::Status {
    HQL_TRY(read(page, out));
    out[200] ^= std::byte{1};
    return base::ok();
  };
  EXPECT_EQ(replace(other, std::move(state)).error().code, base::Code::kDiverged);
  EXPECT_EQ(Plain(other.path()).value("SELECT count(*) FROM sqlite_schema"), "0");
  ASSERT_OK(replace(other, difference(view_of(node), *hashes_of(other))));
  EXPECT_EQ(Plain(other.path()).value("SELECT x FROM t"), "1");
}

// Met by a local transaction: it alone is brought, and nobody is given the database before.
TEST_F(TwoNodes, RottenPage_IsAllThatACopyBrings) {
  const auto both = [this](const std::string& sql) {
    const pages::PublishJob job = source.transact(sql);
    ASSERT_OK(node.publish(job));
    ASSERT_OK(other.publish(job));
  };
  both("CREATE TABLE t(x); INSERT INTO t VALUES(randomblob(100000))");
  ASSERT_OK(other.checkpoint());
  both("CREATE TABLE o(x)");  // restarts the WAL: page 5 is in the file alone
  {
    std::fstream file(other.path(), std::ios::binary | std::ios::in | std::ios::out);
    file.seekp(4 * 4096 + 2000);
    file.put('\x5a');
    file.put('\xa5');
  }
  base::Bytes page(4096);
  ASSERT_EQ(other->committed_page(5, page).error().code, base::Code::kDiverged);
  std::promise<bool> given;
  other->view([&given](const base::Result<ViewPtr>& view) { given.set_value(view.has_value()); });
  EXPECT_FALSE(given.get_future().get());
  pages::Replacement state = difference(view_of(node), *hashes_of(other));
  EXPECT_EQ(state.pages, std::vector<pages::PageNo>{5});
  ASSERT_OK(replace(other, std::move(state)));
  ASSERT_OK(other->committed_page(5, page));
  EXPECT_EQ(other->status().state, pages::ImageState::kOk);
  EXPECT_EQ(other->status().digest, source.digest());
}

}  // namespace
}  // namespace image_test
