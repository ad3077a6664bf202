// The main file in a forked child (vfs/process/child_file.h), beside plain SQLite in other processes.
#include "vfs/process/child_file.h"

#include <gtest/gtest.h>

#include <cstring>
#include <filesystem>

#include "tests/vfs/image_fixture.h"

namespace image_test {
namespace {

constexpr int kWrite = 0;  // WAL_WRITE_LOCK
constexpr int kRegionBytes = 32768;
constexpr int kLockAlone = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE;
constexpr int kUnlockAlone = SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE;

class Opened {
 public:
  explicit Opened(const std::string& path) { rc = vfs::open_child_file(path.c_str(), file()); }
  ~Opened() {
    if (rc == SQLITE_OK) methods().xClose(file());
  }
  Opened(const Opened&) = delete;
  Opened& operator=(const Opened&) = delete;
  sqlite3_file* file() { return reinterpret_cast<sqlite3_file*>(memory_); }
  const sqlite3_io_methods& methods() { return *file()->pMethods; }
  int lock(int number, int flags) { return methods().xShmLock(file(), number, 1, flags); }
  volatile unsigned char* map() {
    volatile void* region = nullptr;
    EXPECT_EQ(methods().xShmMap(file(), 0, kRegionBytes, 1, &region), SQLITE_OK);
    return static_cast<volatile unsigned char*>(region);
  }
  int rc;

 private:
  alignas(16) std::byte memory_[256] = {};
};

struct ChildFile : ::testing::Test {
  ChildFile() : path(dir.path() + "/plain.db") {
    EXPECT_EQ(cli("PRAGMA journal_mode=WAL; CREATE TABLE t(x); INSERT INTO t VALUES(1)"), "wal");
  }
  std::string cli(const std::string& sql) { return shell("sqlite3 " + path + " \"" + sql + "\""); }
  TempDir dir;
  const std::string path;
};

TEST_F(ChildFile, LocksAndMemory_AreThoseOfPlainSqlite) {
  Opened child(path);
  ASSERT_EQ(child.rc, SQLITE_OK);
  char magic[16];
  EXPECT_EQ(child.methods().xRead(child.file(), magic, sizeof magic, 0), SQLITE_OK);
  EXPECT_EQ(std::memcmp(magic, "SQLite format 3", sizeof magic), 0);
  EXPECT_EQ(child.methods().xLock(child.file(), SQLITE_LOCK_SHARED), SQLITE_OK);
  const volatile unsigned char* const header = child.map();
  ASSERT_NE(header, nullptr);
  EXPECT_EQ(cli("SELECT count(*) FROM t"), "1");  // the first one that reads fills the wal-index

  ASSERT_EQ(child.lock(kWrite, kLockAlone), SQLITE_OK);
  EXPECT_NE(cli("INSERT INTO t VALUES(2)").find("database is locked"), std::string::npos);
  ASSERT_EQ(child.lock(kWrite, kUnlockAlone), SQLITE_OK);
  EXPECT_EQ(cli("INSERT INTO t VALUES(2); SELECT count(*) FROM t"), "2");
  EXPECT_EQ(header[16], 1) << "WalIndexHdr.mxFrame: what the other process has published";
  EXPECT_TRUE(std::filesystem::exists(path + "-wal"))
      << "the last one that closes deletes it, and that was not the last one";
}

// POSIX locks of one process would neither exclude each other nor survive a close of the same file.
TEST_F(ChildFile, ConnectionsOfOneProcess_HaveTheirOwnLocks) {
  Opened first(path);
  ASSERT_EQ(first.methods().xLock(first.file(), SQLITE_LOCK_SHARED), SQLITE_OK);
  first.map();
  EXPECT_EQ(cli("SELECT count(*) FROM t"), "1");
  ASSERT_EQ(first.lock(kWrite, kLockAlone), SQLITE_OK);
  {
    Opened second(path);
    second.map();
    EXPECT_EQ(second.lock(kWrite, kLockAlone), SQLITE_BUSY);
  }
  EXPECT_NE(cli("INSERT INTO t VALUES(2)").find("database is locked"), std::string::npos);
}

TEST(ParentsFile, CanBeClosedAndUnlockedAndNothingElse) {
  sqlite3_file* const file = vfs::parents_file();
  char byte = 0;
  EXPECT_EQ(file->pMethods->xRead(file, &byte, 1, 0), SQLITE_IOERR_READ);
  EXPECT_EQ(file->pMethods->xLock(file, SQLITE_LOCK_SHARED), SQLITE_BUSY);
  EXPECT_EQ(file->pMethods->xShmLock(file, kWrite, 1, kLockAlone), SQLITE_BUSY);
  EXPECT_EQ(file->pMethods->xShmLock(file, kWrite, 1, kUnlockAlone), SQLITE_OK);
  EXPECT_EQ(file->pMethods->xUnlock(file, SQLITE_LOCK_NONE), SQLITE_OK);
  EXPECT_EQ(file->pMethods->xClose(file), SQLITE_OK);
}

}  // namespace
}  // namespace image_test
