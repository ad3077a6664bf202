// Asking a node and waiting for the answer. SQL threads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "client/rpc/call.h"
#include "net/local/local_client.h"
#include "server/owned_node.h"

namespace server {

// The answer to a request that was sent before.
class Pending {
 public:
  Pending() = default;
  virtual ~Pending() = default;
  Pending(const Pending&) = delete;
  Pending& operator=(const Pending&) = delete;
  // The answer, once. Empty: there was none until then (Env::now()).
  virtual std::optional<base::Result<base::Bytes>> take(base::Micros until) = 0;
};
// Both return when the request is on its way. `line`: only for such requests; they share it.
// Errors: as below, and nothing was done.
base::Result<std::unique_ptr<Pending>> ask_later(OwnedNode& node, std::uint64_t asker, const rpc::Call& request);
base::Result<std::unique_ptr<Pending>> ask_later(const std::shared_ptr<net::LocalClient>& line,
                                                 const rpc::Call& request, std::uint32_t timeout_ms);
// For how long to wait for an answer: the operation's own timeout and, in case the node's loop hangs, a little longer.
base::Micros answer_time(std::uint32_t timeout_ms);
// There is none even then: kUnknownOutcome for a write, else kTimeout.
base::Error no_answer(rpc::Op op);

// Called some 20 times a second while an answer is awaited. Bytes that it
// returns go to the node as another request, whose answer nobody gets.
using Meanwhile = net::LocalClient::Meanwhile;

// Waits for answer_time(). Empty: the answer has not come, and `pending` can still get it.
std::optional<base::Result<base::Bytes>> await_answer(OwnedNode& node, std::uint64_t asker, Pending& pending,
                                                      std::uint32_t timeout_ms, const Meanwhile& meanwhile);

// Both wait for `timeout_ms` and, in case the node's loop hangs, a little longer. Errors: those of the operation;
// kUnknownOutcome, kTimeout: no answer; kNotStarted, kStopped: the node is gone.

// A node of this process. `asker`: as in serve() of server/service/service.h; 0: nothing that belongs to somebody is asked for.
base::Result<base::Bytes> ask(OwnedNode& node, std::uint64_t asker, const rpc::Call& request, std::uint32_t timeout_ms,
                              const Meanwhile& meanwhile = {});
// The node of another process. The asker is `line`: its locks and topics end with it.
base::Result<base::Bytes> ask(net::LocalClient& line, const rpc::Call& request, std::uint32_t timeout_ms,
                              const Meanwhile& meanwhile = {});
// The same with a line of its own. An attached process is a shell or a script, not a server, so that is fast enough.
base::Result<base::Bytes> ask(const std::string& data_dir, const rpc::Call& request, std::uint32_t timeout_ms);
// The line to the node that owns the data directory.
base::Result<std::unique_ptr<net::LocalClient>> line_to(const std::string& data_dir, std::uint32_t timeout_ms);

}  // namespace server
