// WithheldSecrets: keeps the node's secrets out of the program's environment, which debug pages and crash reports print. A descendant that reads
// the node's configuration asks for them (server/start/launcher_variables.h has the protocol). Main thread; a thread of its own answers.
#pragma once

#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/lane.h"
#include "cli/command.h"
#include "cli/run/descriptor.h"

namespace cli {

class WithheldSecrets {
 public:
  WithheldSecrets() = default;
  ~WithheldSecrets();
  WithheldSecrets(const WithheldSecrets&) = delete;
  WithheldSecrets& operator=(const WithheldSecrets&) = delete;

  // Once. If no variable holds a secret, it opens no socket and starts no thread. kConfig, kIo.
  base::Status start(const Parsed& parsed, const node::Config& config);
  // This process's environment without the secrets.
  [[nodiscard]] std::vector<std::string> environment() const;

 private:
  void answer(const std::string& request_token, const std::string& reply) const;

  std::set<std::string> names_;
  std::string socket_name_;
  std::string tokens_;
  Descriptor socket_;
  std::atomic<bool> stopping_ = false;
  std::unique_ptr<base::ThreadLane> lane_;
};

}  // namespace cli
