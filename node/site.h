// Site: what every part of a node may use: its lanes and clock, its configuration, who it is, its events, and how far its life has come.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "node/config/config.h"
#include "node/events.h"
#include "node/lifecycle.h"
#include "node/node.h"
#include "node/storage/meta.h"

namespace node {

class Site {
 public:
  Site(Parts parts_given, Config config_given, const Meta& meta);

  // Any thread.
  [[nodiscard]] base::Micros now() const { return parts.env->now(); }
  void post(base::Task task) const { parts.loop->post(std::move(task)); }
  void post_after(base::Micros delay, base::Task task) const { parts.loop->post_at(now() + delay, std::move(task)); }
  // By a thread that waits for what follows: it may run the loop meanwhile (base/lane.h).
  void post_and_help(base::Task task) const { parts.loop->post_and_help(std::move(task)); }
  // Names the next transaction or request that begins on this node (R7).
  base::Origin next_origin() { return {self.incarnation, boot, ++sequence_}; }
  // The newest format to which this node lets its cluster rise.
  [[nodiscard]] base::Format format_max() const {
    return static_cast<base::Format>(std::min<int>(parts.format, config.format_max));
  }
  // With the present settings of the cluster. Without those, the pointer owns nothing.
  [[nodiscard]] std::shared_ptr<const Config> live_config() const {
    return parts.live_config ? parts.live_config() : std::shared_ptr<const Config>(std::shared_ptr<void>(), &config);
  }
  // "node 2 (host:port)", for people. `address`: of a node that the own configuration does not list.
  [[nodiscard]] std::string node_name(base::NodeId id, std::string address = {}) const;

  const Parts parts;
  const Config config;
  const base::Member self;
  const std::uint64_t boot;
  const std::uint64_t boot_nonce;
  Events events;
  Lifecycle life;

 private:
  std::atomic<std::uint64_t> sequence_{0};
};

}  // namespace node
