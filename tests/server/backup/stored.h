// A real folder as a store, into which a test puts backups and pieces of the log of any age.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "base/os/posix_env.h"
#include "server/backup/log/entries.h"
#include "server/backup/restore/restore_plan.h"
#include "server/backup/store/catalog.h"
#include "server/backup/store/retention.h"
#include "server/backup/work_folder.h"

namespace backup {

class Stored : public testing::Test {
 protected:
  Stored() {
    char name[] = "/tmp/hql-catalog-XXXXXX";
    folder_ = ::mkdtemp(name);
    store_ = open_folder(base::posix_env(), folder_ + "/store");
  }
  ~Stored() override { std::filesystem::remove_all(folder_); }

  [[nodiscard]] base::Micros ago(int hours) const { return now_ - hours * kHour; }
  void put(const std::string& key, const std::string& text = "x") {
    ASSERT_TRUE(put_text(*store_, key, text, folder_));
  }
  // Returns the id of a backup that was made so many hours ago, `idle_hours` after the last write.
  std::string backup(std::uint64_t cluster, int hours, std::uint64_t index, int idle_hours = 0) {
    Manifest manifest;
    manifest.id = backup_id(ago(hours), base::Index(index));
    manifest.made = ago(hours + idle_hours);
    manifest.cluster = cluster;
    manifest.bytes = 1;
    manifest.catalogue.at = {base::Term(1), base::Index(index)};
    put(shared_key(manifest.id));
    put(manifest_key(manifest.id), to_json(manifest));
    return manifest.id;
  }
  // Returns the key of a piece whose entries were written so many hours ago.
  std::string log(std::uint64_t cluster, std::uint64_t first, std::uint64_t last, int hours) {
    const std::string path = folder_ + "/piece";
    const auto out = EntriesWriter::create(base::posix_env(), path, Keys(), {cluster, ago(hours)});
    for (std::uint64_t index = first; index <= last; ++index)
      EXPECT_TRUE(
          (*out)->add({{base::Term(1), base::Index(index)}, base::EntryKind::kData, base::share(base::Bytes(1)), 0}));
    EXPECT_TRUE((*out)->finish());
    const std::string key = log_key(cluster, base::Index(first), base::Index(last));
    EXPECT_TRUE(store_->put(key, path));
    return key;
  }
  std::size_t count(const std::string& prefix) { return store_->list(prefix)->size(); }
  Inventory inventory() { return *Catalog(*store_, {}).list(); }
  base::Result<RestorePlan> plan(const RestoreWish& wish) {
    Catalog catalog(*store_, {});
    return plan_restore(catalog, *catalog.list(), wish);
  }
  base::Result<RestorePlan> plan(int hours) {
    RestoreWish wish;
    wish.moment.time = ago(hours);
    return plan(wish);
  }
  base::Result<RestorePlan> latest() { return plan(RestoreWish()); }
  base::Result<int> remove_older(int hours, std::uint64_t own = 1) {
    Catalog catalog(*store_, {});
    return remove_old(catalog, own, ago(hours));
  }

  const base::Micros now_ = rounded_up(base::posix_env().wall_clock());
  std::string folder_;
  std::unique_ptr<Store> store_;
};

template <class T>
testing::AssertionResult refused(const base::Result<T>& result, const std::string& words) {
  if (result) return testing::AssertionFailure() << "it was not refused";
  if (result.error().message.find(words) != std::string::npos) return testing::AssertionSuccess();
  return testing::AssertionFailure() << result.error().message;
}

}  // namespace backup
