// A real embedded node (server/owned_node.h) in a directory of its own.
#include "server/owned_node.h"

#include <gtest/gtest.h>

#include <future>
#include <new>

#include "base/os/posix_env.h"
#include "node/key_values.h"
#include "tests/base/temp_dir.h"
#include "tests/support/patience.h"

namespace ext {
namespace {

// Copying a large request may run out of memory in the middle of use(): the stop then still ends, and the node can be started again.
TEST(OwnedNode, WorkThatThrows_StopReturns) {
  const testing_base::TempDir dir;
  node::Config config;
  config.data_dir = dir / "data";
  for (int round = 0; round < 2; ++round) {
    auto started = server::OwnedNode::start(config);
    ASSERT_TRUE(started) << started.error().message;
    server::OwnedNode& owned = **started;
    EXPECT_THROW(owned.use([](node::Node&) { throw std::bad_alloc(); }),  // tidy: allow(throw) what a copy does
                 std::bad_alloc);
    EXPECT_TRUE(owned.use([](node::Node&) {}));
    static_cast<void>(owned.stop(base::posix_env().now() + test_support::kPatience));
    EXPECT_FALSE(owned.use([](node::Node&) {}));
  }
}

// A key is removed while the node runs without its file. The old file must not bring it back.
TEST(OwnedNode, StartWithoutTheFileOfKeys_TheOldOneIsNotReadAgain) {
  const testing_base::TempDir dir;
  node::Config config;
  config.data_dir = dir / "data";
  int round = 0;
  for (const bool keeps : {true, true, false, true}) {
    config.kv_file = keeps;
    auto started = server::OwnedNode::start(config);
    ASSERT_TRUE(started) << started.error().message;
    std::promise<std::size_t> found;
    (*started)->use([&](node::Node& node) {
      node.key_values().scan("", "", 10, [&](const base::Result<kv::Outcome>& outcome) {
        found.set_value(outcome ? outcome->rows.size() : 99);
      });
    });
    EXPECT_EQ(found.get_future().get(), round == 1 ? 1U : 0U) << "start " << round;
    std::promise<bool> written;
    if (round++ == 0) {
      (*started)->use([&](node::Node& node) {
        node.key_values().put("a", base::Value(std::int64_t{1}), {},
                              [&](const base::Result<kv::Outcome>& outcome) { written.set_value(bool(outcome)); });
      });
      EXPECT_TRUE(written.get_future().get());
    }
    EXPECT_TRUE((*started)->stop(base::posix_env().now() + test_support::kPatience));
  }
}

}  // namespace
}  // namespace ext
