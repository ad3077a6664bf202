// Databases at rest: no files are open, and nothing of what the node promises changes (ARCHITECTURE 4, "At rest").
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <chrono>
#include <fstream>
#include <future>

#include "tests/vfs/image_fixture.h"
#include "vfs/image/images.h"
#include "vfs/image/keeper.h"
#include "vfs/image/open_files.h"

namespace image_test {
namespace {

std::size_t open_descriptors_of(const std::string& path) {
  std::size_t count = 0;
  std::error_code gone;
  for (const auto& each : std::filesystem::directory_iterator("/proc/self/fd"))
    if (std::filesystem::read_symlink(each.path(), gone).string().starts_with(path)) ++count;
  return count;
}

base::Status wait_for(const std::function<void(std::function<void(base::Status)>)>& call) {
  std::promise<base::Status> outcome;
  call([&](base::Status status) { outcome.set_value(std::move(status)); });
  return outcome.get_future().get();
}

struct Rest : ::testing::Test {
  Rest() : node(dir.path()) {
    EXPECT_TRUE(node.create(source.create()));
    EXPECT_TRUE(node.publish(source.transact("CREATE TABLE t(x); INSERT INTO t VALUES(1),(2),(3)")));
  }
  // The maintenance lane closes the files; a checkpoint comes behind that.
  void rest() {
    node->rest();
    ASSERT_OK(node.checkpoint());
  }
  std::string cli(const std::string& sql) const { return shell("sqlite3 " + node.path() + " \"" + sql + "\""); }
  TempDir dir;
  Source source;
  Node node;
};

TEST_F(Rest, NothingIsOpen_AndTheLocksAreKept) {
  const pages::ImageStatus before = node->status();
  rest();
  ASSERT_TRUE(node->resting());
  EXPECT_EQ(open_descriptors_of(node.path()), 0u);
  EXPECT_EQ(node->status().applied, before.applied);
  EXPECT_EQ(node->status().digest, before.digest);
  EXPECT_EQ(node->status().page_count, before.page_count);
  EXPECT_EQ(cli("SELECT count(*) FROM t"), "3");
  EXPECT_NE(cli("INSERT INTO t VALUES(4)").find("database is locked"), std::string::npos);
  EXPECT_NE(cli("PRAGMA journal_mode=DELETE").find("locked"), std::string::npos);
  EXPECT_EQ(cli("SELECT count(*) FROM t"), "3");
  EXPECT_TRUE(node->resting());
}

TEST_F(Rest, WhileTheFilesAreClosed_StatusStaysTrue) {
  for (int round = 0; round < 10; ++round) {
    ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES(4)")));
    const auto digest = source.digest();
    auto rested = std::async(std::launch::async, [this] { rest(); });
    while (rested.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
      ASSERT_EQ(node->status().digest, digest);
  }
}

TEST_F(Rest, ReaderBesideIt_SeesWhatComesNext) {
  Plain reader(node.path(), SQLITE_OPEN_READONLY);
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "3");
  rest();
  ASSERT_TRUE(node->resting());
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "3");
  ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES(4)")));
  EXPECT_FALSE(node->resting());
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "4");
  EXPECT_EQ(cli("SELECT count(*) FROM t"), "4");
  EXPECT_NE(cli("INSERT INTO t VALUES(5)").find("database is locked"), std::string::npos);
}

// To close any descriptor of a file would drop the POSIX locks of the whole process.
TEST_F(Rest, PlainConnectionOfThisProcess_KeepsItsLocks) {
  const auto posix_locks = [] {
    return shell("cat /proc/" + std::to_string(::getpid()) + "/fdinfo/* 2>/dev/null | grep -c POSIX");
  };
  {
    Plain reader(node.path(), SQLITE_OPEN_READONLY);
    EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "3");
    const std::string before = posix_locks();
    ASSERT_NE(before, "0");
    rest();
    ASSERT_TRUE(node->resting());
    EXPECT_EQ(posix_locks(), before);
  }
  vfs::Keeper().close_descriptors();  // as when another database closes
  EXPECT_EQ(open_descriptors_of(node.path()), 0u);
  EXPECT_NE(cli("INSERT INTO t VALUES(4)").find("database is locked"), std::string::npos);
}

TEST_F(Rest, ReaderOfAnOldState_KeepsItOpen) {
  Plain reader(node.path(), SQLITE_OPEN_READONLY);
  ASSERT_EQ(reader.exec("BEGIN"), SQLITE_OK);
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "3");
  ASSERT_OK(node.publish(source.transact("INSERT INTO t VALUES(4)")));
  rest();
  EXPECT_FALSE(node->resting());
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "3");
  ASSERT_EQ(reader.exec("COMMIT"), SQLITE_OK);
  rest();
  EXPECT_TRUE(node->resting());
  EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "4");
}

TEST_F(Rest, ConnectionOfTheNode_KeepsItOpenAndOpensIt) {
  FakeConnection connection;
  ASSERT_OK(node->attach(connection));
  EXPECT_FALSE(node->idle_since());
  rest();
  EXPECT_FALSE(node->resting());
  node->detach(connection);
  rest();
  ASSERT_TRUE(node->resting());
  EXPECT_EQ(node->attach_open(connection).error().code, base::Code::kBusy);
  ASSERT_OK(node->attach(connection));
  EXPECT_FALSE(node->resting());
  ASSERT_OK(lock_at_once(*node, connection));
  EXPECT_EQ(node->committed_state().last, source.last());
  node->detach(connection);
}

TEST_F(Rest, KilledAndClosed_EverythingIsThere) {
  rest();
  node.crash();
  ASSERT_OK(node.open(source.history()));
  EXPECT_EQ(node->status().applied, source.last());
  rest();
  ASSERT_TRUE(node->resting());
  node.close();
  EXPECT_FALSE(std::filesystem::exists(node.path() + "-wal"));
  EXPECT_FALSE(std::filesystem::exists(node.path() + "-shm"));
  EXPECT_EQ(cli("INSERT INTO t VALUES(4); SELECT count(*) FROM t"), "4");
}

TEST_F(Rest, Dropped_LeavesNothing) {
  rest();
  ASSERT_OK(wait_for([&](auto done) { node->drop(done); }));
  for (const char* suffix : {"", "-wal", "-shm", ".sums"}) EXPECT_FALSE(std::filesystem::exists(node.path() + suffix));
}

// The soft limit of descriptors, as `ulimit -n` sets it.
class Limit {
 public:
  explicit Limit(rlim_t soft) {
    EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &before_), 0);
    const rlimit limit{soft, before_.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &limit), 0);
  }
  ~Limit() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  Limit(const Limit&) = delete;
  Limit& operator=(const Limit&) = delete;

 private:
  rlimit before_{};
};

struct ManyDatabases : ::testing::Test {
  static constexpr std::uint64_t kCount = 40;
  static std::string name(std::uint64_t number) { return "tenant" + std::to_string(number) + ".db"; }
  static base::LogId id(std::uint64_t number) { return {base::Term(1), base::Index(number)}; }
  void make() {
    images = vfs::Images::make(lanes.params());
    pages::CreateDatabase create = source.create();
    for (std::uint64_t i = 1; i <= kCount; ++i) {
      create.name = name(i);
      auto image = images->create(create, id(i));
      ASSERT_OK(image);
      all.push_back(std::move(*image));
    }
    settle();
  }
  // Until those that were asked to rest have closed their files.
  void settle() {
    ASSERT_OK(wait_for([&](auto done) { lanes.params().maintenance->post([done] { done(base::ok()); }); }));
  }
  // As the next process finds them.
  void end() {
    all.clear();
    images.reset();
  }
  void open() {
    images = vfs::Images::make(lanes.params());
    for (std::uint64_t i = 1; i <= kCount; ++i) {
      auto image = images->open(name(i), base::DatabaseId(i), 4096, {}, {});
      ASSERT_OK(image);
      all.push_back(std::move(*image));
    }
    settle();
  }
  [[nodiscard]] std::size_t resting() const {
    return static_cast<std::size_t>(
        std::count_if(all.begin(), all.end(), [](const auto& each) { return each->resting(); }));
  }
  Limit limit{256};
  TempDir dir;
  Node lanes{dir.path()};
  Source source;
  std::unique_ptr<vfs::Images> images;
  std::vector<std::unique_ptr<pages::DatabaseImage>> all;
};

TEST_F(ManyDatabases, UnderALowLimit_AllOfThemWork) {
  make();
  EXPECT_GT(resting(), kCount / 2);
  pages::PublishJob job = source.transact("CREATE TABLE t(x); INSERT INTO t VALUES(1)");
  for (std::uint64_t i = 1; i <= kCount; ++i) {
    job.id = id(kCount + i);
    ASSERT_OK(wait_for([&](auto done) { all[i - 1]->publish(job, done); }));
  }
  for (std::uint64_t i = 1; i <= kCount; ++i) {
    Plain reader(dir.path() + "/" + name(i), SQLITE_OPEN_READONLY);
    EXPECT_EQ(reader.value("SELECT count(*) FROM t"), "1") << name(i);
  }
  images->close_all();
}

TEST_F(ManyDatabases, NextStart_LeavesThemAtRest) {
  make();
  images->close_all();
  end();
  open();
  EXPECT_GT(resting(), kCount / 2);
  const std::string last = dir.path() + "/" + name(kCount);
  EXPECT_EQ(shell("sqlite3 " + last + " 'PRAGMA user_version'"), "1");
  EXPECT_NE(shell("sqlite3 " + last + " 'PRAGMA user_version=2'").find("locked"), std::string::npos);
  EXPECT_EQ(all.back()->status().digest, source.digest());
  images->close_all();
}

TEST_F(ManyDatabases, FileThatSomebodyWroteMeanwhile_IsNotLeftAtRest) {
  make();
  images->close_all();
  end();
  const std::string last = dir.path() + "/" + name(kCount);
  ASSERT_EQ(shell("sqlite3 " + last + " 'PRAGMA user_version=2'"), "");
  images = vfs::Images::make(lanes.params());
  for (std::uint64_t i = 1; i < kCount; ++i) {
    auto image = images->open(name(i), base::DatabaseId(i), 4096, {}, {});
    ASSERT_OK(image);
    all.push_back(std::move(*image));
  }
  EXPECT_EQ(images->open(name(kCount), base::DatabaseId(kCount), 4096, {}, {}).error().code, base::Code::kForeignWrite);
  images->close_all();
}

}  // namespace
}  // namespace image_test
