// LocalServer: the Unix socket <data_dir>/sock, through which other
// processes of this machine talk to the node (hiqlite exec, status, shell).
// Requests and replies are opaque bytes. Replies may come later and in another order. Caller: node/.
// listen() from any thread; the rest, and the handler, on the
// loop lane. Format: docs/internals/formats.md, "Wire", "Local socket".
// The file has mode 0600 from the start: only the node's own user (and root) can connect.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "net/loop_lane.h"

namespace net {

class LocalServer {
 public:
  // Answers one request, at once or later, on the loop lane. A second
  // call is ignored. If the client is gone, the answer is dropped.
  // An answer over 64 MiB becomes kTooLarge. If the function is
  // destroyed without a call, the client waits until its deadline.
  using Reply = std::function<void(base::Result<base::Bytes>)>;
  // `client` is another number for each connection, from 1. The view is valid during the call.
  using Handler = std::function<void(std::uint64_t client, base::ByteView request, Reply reply)>;
  // The connection of that client has ended. stop() does not call it.
  using Ended = std::function<void(std::uint64_t client)>;

  // Binds the socket. Replaces a socket file on which nobody answers.
  // `path` may be longer than sun_path. The lane must outlive the server.
  // The caller holds the lock of the data directory; without it, two
  // servers that start at the same moment could not be told apart.
  // Errors: kOwned (another process answers), kExists (the path is something else), kPermission, kNotFound, kAddress.
  static base::Result<std::unique_ptr<LocalServer>> listen(LoopLane& lane, const std::string& path);
  // Calls stop().
  ~LocalServer();
  LocalServer(const LocalServer&) = delete;
  LocalServer& operator=(const LocalServer&) = delete;

  // Accepts connections from now on.
  void start(Handler handler, Ended ended = {});
  // The process of a client. 0: it has gone, or has no id in this PID namespace.
  [[nodiscard]] std::uint32_t pid_of(std::uint64_t client) const;
  // Its Unix user. Nothing: it has gone.
  [[nodiscard]] std::optional<std::uint32_t> uid_of(std::uint64_t client) const;
  // A descriptor that the client has sent, which the caller then closes. -1: there is none.
  int take_descriptor(std::uint64_t client);
  // Closes everything and removes the file. On the lane it does so at once;
  // another thread waits for the lane. Call it before the lane's own stop().
  // Idempotent.
  void stop();

 private:
  class Impl;
  explicit LocalServer(std::shared_ptr<Impl> impl);
  // Shared with replies that are not sent yet (they hold it weakly),
  // and with a stop() that runs on the lane for another thread.
  std::shared_ptr<Impl> impl_;
};

}  // namespace net
