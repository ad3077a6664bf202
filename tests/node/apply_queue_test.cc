// The queue alone: what start-up enqueues is not handed to the images before start(). Their answers come on the loop, which runs already,
// while start-up is still at work on another thread.
#include "node/apply/apply_queue.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "base/os/posix_env.h"
#include "tests/node/no_images.h"

namespace node {
namespace {

using base::Index;
using base::LogId;
using base::Status;
using base::Term;

// Nothing of these tests reaches a lane.
class NoLane final : public base::Lane {
 public:
  void post(base::Task) override { ADD_FAILURE() << "posted"; }
  void post_at(base::Micros, base::Task) override { ADD_FAILURE() << "posted"; }
  [[nodiscard]] bool is_current() const override { return true; }
};

// Keeps what it is to publish, and the answers.
class HeldImage final : public pages::DatabaseImage {
 public:
  void publish(pages::PublishJob job, std::function<void(Status)> done) override {
    ids.push_back(job.id);
    answers.push_back(std::move(done));
  }
  void stage(const base::SharedBytes&, const pages::StageDone&) override {}
  void unstage() override {}
  void sync_point(std::function<void(base::Result<LogId>)>) override {}
  void checkpoint(std::function<void(Status)>) override {}
  void view(std::function<void(base::Result<std::shared_ptr<pages::PageView>>)>) override {}
  void hashes(std::function<void(base::Result<pages::PageSums>)>) override {}
  void recheck(std::vector<pages::PageNo> /*pages*/, std::function<void(base::Result<bool>)> done) override {
    done(false);
  }
  void replace(pages::Replacement, std::function<void(Status)>) override {}
  void doom_local_writer(const base::Error&) override {}
  bool doom_overdue_writer(const pages::Overdue&, const base::Error&) override { return false; }
  void drop(std::function<void(Status)>) override {}
  pages::ImageStatus status() override { return shown; }

  pages::ImageStatus shown;
  std::vector<LogId> ids;
  std::vector<std::function<void(Status)>> answers;
};

Decision transaction(base::DatabaseId db, std::uint64_t index) {
  Decision decision;
  decision.id = {Term{1}, Index{index}};
  decision.effect = Effect::kPublish;
  decision.db = db;
  decision.payload = base::share(base::Bytes(10));
  return decision;
}

TEST(ApplyQueue, WhatStartUpEnqueues_WaitsForStart) {
  NoLane lane;
  NoImages factory;
  ApplyQueue::Hooks hooks;
  hooks.progressed = [] {};
  ApplyQueue queue(base::posix_env(), lane, lane, factory, std::move(hooks));
  const auto image = std::make_shared<HeldImage>();
  Ledger::Database database;
  database.id = base::DatabaseId{2};
  database.name = "app.db";
  queue.add_opened(database, image, pages::ImageState::kOk, {Term{1}, Index{2}});
  queue.enqueue(transaction(database.id, 3));
  queue.enqueue(transaction(database.id, 4));
  EXPECT_TRUE(image->ids.empty());
  EXPECT_EQ(queue.applied(), Index{2});

  queue.start();
  ASSERT_EQ(image->ids.size(), 1u);
  image->answers[0](base::ok());
  ASSERT_EQ(image->ids.size(), 2u);
  EXPECT_EQ(queue.applied(), Index{3});
  image->answers[1](base::ok());
  EXPECT_EQ(queue.applied(), Index{4});
  EXPECT_EQ(image->ids, (std::vector<LogId>{{Term{1}, Index{3}}, {Term{1}, Index{4}}}));
}

// A queue with a backlog of 1,000 transactions of one page each, whose payloads are in the log only.
struct Backlog : ::testing::Test {
  static constexpr std::uint64_t kLast = 1002;
  Backlog() : queue(base::posix_env(), lane, lane, factory, hooks()) {
    Ledger::Database database;
    database.id = db;
    database.name = "app.db";
    queue.add_opened(database, image, pages::ImageState::kOk, {Term{1}, Index{2}});
    for (std::uint64_t index = 3; index <= kLast; ++index) {
      Decision decision = transaction(db, index);
      decision.payload = nullptr;
      decision.header.patch_count = 1;
      queue.enqueue(decision);
    }
  }
  ApplyQueue::Hooks hooks() {
    ApplyQueue::Hooks out;
    out.progressed = [] {};
    out.read_log = [this](Index first, Index last, std::size_t, const auto& done) {
      ++reads;
      std::vector<base::Entry> entries;
      for (Index at = first; at <= last; at = at.next())
        entries.push_back({{Term{1}, at}, base::EntryKind::kData, base::share(base::Bytes(10))});
      done(std::move(entries));
    };
    return out;
  }
  void publish_all() {
    while (!image->answers.empty()) std::exchange(image->answers, {}).front()(base::ok());
  }

  const base::DatabaseId db{2};
  const std::shared_ptr<HeldImage> image = std::make_shared<HeldImage>();
  NoLane lane;
  NoImages factory;
  int reads = 0;
  ApplyQueue queue;
};

// Each read waits behind a sync of the log.
TEST_F(Backlog, Payloads_AreReadTogether) {
  queue.start();
  publish_all();
  EXPECT_EQ(queue.applied(), Index{kLast});
  EXPECT_EQ(reads, 1);
}

TEST_F(Backlog, FrameLimit_PausesUntilTheFramesAreTaken) {
  int reached = 0;
  queue.limit_frames(std::uint64_t{100} * 4096, [&reached](base::DatabaseId) { ++reached; });
  queue.start();
  publish_all();
  EXPECT_EQ(image->ids.size(), 100u);
  EXPECT_EQ(reached, 1);
  queue.take_frames(db);
  publish_all();
  EXPECT_EQ(image->ids.size(), 200u);
}

// Wrong bytes that a local transaction has met: no entry of the log says so, and yet the database has to be mended.
TEST(ApplyQueue, ImageThatStopsByItself_IsNoticed) {
  NoLane lane;
  NoImages factory;
  std::string why;
  ApplyQueue::Hooks hooks;
  hooks.progressed = [] {};
  hooks.stopped = [&why](const std::string& name, const base::Error& error) { why = name + ": " + error.message; };
  ApplyQueue queue(base::posix_env(), lane, lane, factory, std::move(hooks));
  const auto image = std::make_shared<HeldImage>();
  Ledger::Database database;
  database.id = base::DatabaseId{2};
  database.name = "app.db";
  queue.add_opened(database, image, pages::ImageState::kOk, {Term{1}, Index{2}});
  queue.start();
  queue.notice_stopped();
  EXPECT_FALSE(queue.stopped(database.id));
  image->shown.state = pages::ImageState::kDiverged;
  image->shown.apply_blocked_by = "page 5";
  queue.notice_stopped();
  EXPECT_TRUE(queue.stopped(database.id));
  EXPECT_EQ(why, "app.db: page 5");
}

// Who opens one database does not wait for another one.
TEST(ApplyQueue, Owes_IsAskedForEachDatabase) {
  NoLane lane;
  NoImages factory;
  ApplyQueue::Hooks hooks;
  hooks.progressed = [] {};
  ApplyQueue queue(base::posix_env(), lane, lane, factory, std::move(hooks));
  const auto image = std::make_shared<HeldImage>();
  Ledger::Database database;
  for (const auto& [id, name] : {std::pair{2, "behind.db"}, std::pair{3, "whole.db"}}) {
    database.id = base::DatabaseId(static_cast<std::uint64_t>(id));
    database.name = name;
    queue.add_opened(database, image, pages::ImageState::kOk, {Term{1}, Index{3}});
  }
  queue.enqueue(transaction(base::DatabaseId{2}, 4));
  queue.start();
  EXPECT_TRUE(queue.owes("behind.db", Index{4}));
  EXPECT_FALSE(queue.owes("behind.db", Index{3}));
  EXPECT_FALSE(queue.owes("whole.db", Index{4}));
  image->answers.at(0)(base::ok());
  EXPECT_FALSE(queue.owes("behind.db", Index{4}));
}

}  // namespace
}  // namespace node
