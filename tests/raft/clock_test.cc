// The replicated time that a leader gives to its entries (R17).
#include <gtest/gtest.h>

#include "raft/core.h"

namespace {

using base::kMillisecond;

TEST(Clock, EntryBeforeALateTick_HasTheTimeOfThatTick) {
  raft::Options options;
  options.self = {base::NodeId{1}, base::Incarnation{11}};
  options.peer_timeout_ticks = 20;
  options.tick_micros = 50 * kMillisecond;
  raft::Configuration configuration;
  configuration.voters.push_back({options.self, "", ""});
  const base::SharedBytes payload = base::share(raft::encode(configuration));
  raft::Restored restored;
  restored.hard.term = raft::Term{1};
  restored.entries.push_back({{raft::Term{1}, raft::Index{1}}, base::EntryKind::kConfig, payload});
  restored.sizes.push_back(payload->size());
  raft::Core core(options, restored);
  core.campaign();
  while (core.has_ready())
    if (const raft::Ready ready = core.take_ready(); ready.persist) core.persisted(ready.persist->sequence);
  ASSERT_TRUE(core.is_leader());

  for (const auto& [late_ms, counted_ms] : {std::pair(400, 400), std::pair(5000, 1000)}) {
    const base::Micros before = core.clock();
    core.between_ticks(late_ms * kMillisecond);
    EXPECT_EQ(core.clock() - before, counted_ms * kMillisecond);
    core.tick(late_ms * kMillisecond);
    EXPECT_EQ(core.clock() - before, counted_ms * kMillisecond);
  }
}

}  // namespace
