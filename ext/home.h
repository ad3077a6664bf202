// Home: what another process needs to find a node, or to start it again. Any thread.
#pragma once

#include <optional>
#include <string>

#include "node/config/config.h"
#include "server/new_owner.h"

namespace ext {

// How a forked child gets to a node that this process uses.
struct Home {
  base::NodeId id;
  server::NodePlace place;
};

// `given`: the argument of hql_start(), from which `config` was read.
Home home_of(const std::optional<std::string>& given, const node::Config& config);

}  // namespace ext
