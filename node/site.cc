// Who this node is, and how nodes are named for people.
#include "node/site.h"

#include "base/planted_bug.h"

namespace node {
namespace {

std::uint64_t first_nonce(base::Env& env) {
  const std::uint64_t number = env.random();
  return number != 0 ? number : 1;
}

}  // namespace

Site::Site(Parts parts_given, Config config_given, const Meta& meta)
    : parts(std::move(parts_given)),
      config(std::move(config_given)),
      self{meta.node, meta.incarnation},
      boot(PLANTED_BUG("numbers_used_again") ? 1 : meta.boot),
      boot_nonce(first_nonce(*parts.env)),
      events(*parts.env) {}

std::string Site::node_name(base::NodeId id, std::string address) const {
  for (const NodeAddress& configured : config.nodes)
    if (configured.id == id) address = configured.raft_addr;
  return "node " + std::to_string(id.value) + (address.empty() ? "" : " (" + address + ")");
}

}  // namespace node
