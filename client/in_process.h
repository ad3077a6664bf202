// The transport to a node of this process.
#pragma once

#include "client/client.h"
#include "node/node.h"

namespace client {

// Any thread.
class LocalNode {
 public:
  virtual ~LocalNode() = default;
  // Runs `work` with the node. `work` must not wait. stop() never takes the node
  // away during such a call. False: the node was stopped, and `work` was not run.
  // When the lanes stop first, a callback that was given to the node may be destroyed without a call.
  virtual bool use(const std::function<void(node::Node&)>& work) = 0;
  // Calls serve() of server/service/service.h on this node. The rules of use() apply.
  virtual bool answer(std::uint64_t asker, base::ByteView request, std::function<void(Reply)> done) = 0;
};

// The client does not keep a stopped node in memory.
std::shared_ptr<Client> in_process_client(const std::weak_ptr<LocalNode>& node, const std::string& data_dir);

}  // namespace client
