// The migration of format 1 on the simulated disk, with a crash at every operation. The data directories are those that
// the release of format 1 wrote (golden/). test_stored_data.py checks what is in the databases afterwards.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <utility>

#include "base/checksum.h"
#include "base/os/posix_env.h"
#include "node/storage/data_dir.h"
#include "node/storage/format1.h"
#include "pages/sums.h"
#include "tests/sim/seams/sim_env.h"
#include "tests/support/checkout.h"
#include "tests/support/scale.h"

namespace node {
namespace {

constexpr char kDir[] = "/data/node";
constexpr std::size_t kFileMax = std::size_t{8} << 20;

class Migration : public ::testing::Test {
 protected:
  // Puts the node's own files of a fixture on the disk. Those of SQLite take no part in the migration.
  void load(const std::string& fixture, std::uint64_t node_count) {
    const std::filesystem::path from = test_support::in_checkout(HQL_FIXTURES_DIR) + "/" + fixture + "/data1";
    sim::SimDisk disk(1);
    const auto env = disk.boot();
    for (const char* part : {"", "/log", "/db"}) ASSERT_TRUE(env->make_dir(std::string(kDir) + part));
    for (const auto& each : std::filesystem::recursive_directory_iterator(from)) {
      const std::string name = each.path().lexically_relative(from).string();
      if (name != "id" && name != "meta" && !name.ends_with(".seg") && !name.ends_with(".sums")) continue;
      const auto bytes = base::read_file(base::posix_env(), each.path().string(), kFileMax);
      const auto file = env->open(std::string(kDir) + "/" + name, base::OpenMode::kCreate);
      ASSERT_TRUE(bytes && file && (*file)->write(0, *bytes));
      before_[std::string(kDir) + "/" + name] = *bytes;
    }
    env->shut_down();
    files_ = disk.copy();
    config_.data_dir = kDir;
    config_.wal_size = 64 << 10;
    for (std::uint64_t id = 1; node_count > 1 && id <= node_count; ++id)
      config_.nodes.push_back({base::NodeId(id), "a:1", "a:2"});
  }

  // Starts the node, and describes all that it finds. The boot counter is left out.
  base::Result<std::string> start(sim::SimDisk& disk) {
    const auto env = disk.boot();
    HQL_ASSIGN(found, open_data_dir(*env, config_));
    const wal::Recovered& log = found.opened.recovered;
    found.meta.boot = 0;
    std::string text = "meta " + base::hex16(base::xxh3(encode(found.meta))) + " hard state " +
                       base::hex16(base::xxh3(log.hard_state)) + " floor " + std::to_string(log.floor.index.value) +
                       (found.opened.damage ? " damaged" : "") + "\n";
    for (const base::Entry& each : log.entries) {
      HQL_ASSIGN(read, found.opened.log->read(each.id.index, each.id.index, 1));
      text += "entry " + std::to_string(each.id.index.value) + "@" + std::to_string(each.id.term.value) + " " +
              base::hex16(base::xxh3(base::view_of(read.front().payload))) + "\n";
    }
    for (const std::string& path : disk.paths()) {
      if (path.ends_with(".migrated") || path.find(".aside") != std::string::npos) text += "left over " + path + "\n";
      if (!path.ends_with(".sums")) continue;
      HQL_ASSIGN(sums, pages::SumsFile::open(*env, path, base::OpenMode::kReadOnly));
      const base::Bytes bytes = disk.durable(path);
      const bool format2 = base::load_u32(&bytes[104]) != 0 && base::load_u32(&bytes[4096 + 104]) != 0;
      text += path + " " + base::hex16(sums->record().digest) + (format2 ? "" : " of format 1") + "\n";
    }
    env->shut_down();
    return text;
  }

  // Until the commit, the former release finds all its files as it left them.
  void expect_committed_or_untouched(const sim::SimDisk& disk) {
    if (decode_meta_slot(disk.cached(std::string(kDir) + "/meta"))) return;
    for (const auto& [path, bytes] : before_) EXPECT_TRUE(same(disk.cached(path), bytes)) << path;
  }
  static bool same(const base::Bytes& one, const base::Bytes& other) {
    return base::text_of(one) == base::text_of(other);
  }

  // The result of a start without a crash, and how many operations of it change the disk.
  std::pair<std::string, std::uint64_t> undisturbed() {
    sim::SimDisk disk(1);
    disk.put_back(files_);
    const auto found = start(disk);
    EXPECT_TRUE(found) << found.error().message;
    if (!found) return {};
    for (const char* wrong : {"damaged", "left over", "of format 1"})
      EXPECT_EQ(found->find(wrong), std::string::npos) << *found;
    EXPECT_NE(found->find("entry "), std::string::npos);
    return {*found, disk.change_count()};
  }

  void crash_everywhere() {
    const auto [expected, operations] = undisturbed();
    ASSERT_GT(operations, 30u);
    for (std::uint64_t run = 0; run < operations * std::max(2u, test_support::scaled(2u)); ++run) {
      SCOPED_TRACE("run " + std::to_string(run));
      sim::SimDisk disk(run);
      disk.put_back(files_);
      disk.crash_at(run % operations + 1);
      ASSERT_FALSE(start(disk));
      if (run / operations % 2 == 1) {
        // Only the process died. The next one finds what was never synced, and the power fails while it goes on.
        disk.kill_process();
        disk.crash_at(run * 7 % 13 + 1);
        static_cast<void>(start(disk));
        disk.crash_at(0);
      }
      disk.power_cut();
      expect_committed_or_untouched(disk);
      const auto found = start(disk);
      ASSERT_TRUE(found) << found.error().message;
      ASSERT_EQ(*found, expected);
    }
  }

  Config config_;
  sim::SimDisk::Copy files_;
  std::map<std::string, base::Bytes> before_;
};

TEST_F(Migration, CompactedLog_CrashAtEveryOperation_LosesNothing) {
  load("format1-one-stopped", 1);
  crash_everywhere();
}

TEST_F(Migration, DiskFull_ChangesNothingAndNamesTheRemedy) {
  load("format1-three-stopped", 3);
  const std::string expected = undisturbed().first;
  sim::SimDisk disk(1);
  disk.put_back(files_);
  const std::uint64_t used = disk.used_bytes();
  disk.set_capacity(used + (100 << 10));
  const auto refused = start(disk);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, base::Code::kFull);
  EXPECT_NE(refused.error().message.find("make room"), std::string::npos) << refused.error().message;
  EXPECT_EQ(disk.used_bytes(), used);
  for (const auto& [path, bytes] : before_) EXPECT_TRUE(same(disk.cached(path), bytes)) << path;
  disk.kill_process();
  disk.set_capacity(UINT64_MAX);
  const auto found = start(disk);
  ASSERT_TRUE(found) << found.error().message;
  EXPECT_EQ(*found, expected);
}

TEST_F(Migration, OneSlotOfMetaDamaged_TheOtherIsEnough) {
  load("format1-three-stopped", 3);
  const std::string expected = undisturbed().first;
  for (const std::uint64_t offset : {std::uint64_t{40}, std::uint64_t{kMetaSlotSize + 40}}) {
    sim::SimDisk disk(1);
    disk.put_back(files_);
    ASSERT_TRUE(disk.rot(std::string(kDir) + "/meta", offset));
    const auto found = start(disk);
    ASSERT_TRUE(found) << found.error().message;
    EXPECT_EQ(*found, expected);
  }
}

// A node that forgot that it has others would compact its log, and decide alone what a power cut took.
TEST_F(Migration, MemberStartedWithoutItsNodes_StillKnowsOfTheOthers) {
  load("format1-three-stopped", 1);
  sim::SimDisk disk(1);
  disk.put_back(files_);
  const auto env = disk.boot();
  const auto found = open_data_dir(*env, config_);
  ASSERT_TRUE(found) << found.error().message;
  EXPECT_TRUE(found->meta.others);
}

TEST_F(Migration, DirectoryOfAnotherNode_IsNotChanged) {
  load("format1-three-stopped", 3);
  config_.node_id = base::NodeId(2);
  sim::SimDisk disk(1);
  disk.put_back(files_);
  const auto refused = start(disk);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, base::Code::kConfig);
  EXPECT_EQ(disk.paths().size(), before_.size());
  for (const auto& [path, bytes] : before_) EXPECT_TRUE(same(disk.cached(path), bytes)) << path;
}

}  // namespace
}  // namespace node
