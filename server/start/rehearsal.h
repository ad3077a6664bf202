// For `hiqlite check-config`: reads what a start of the node would read, with the functions that the start uses. It writes nothing and takes
// no lock and no port, so the node may be running. Any thread, blocking; it asks S3 only for the source of `backup_restore`.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

struct Findings {
  std::vector<base::Error> errors;    // the node would not start, or a setting would not work
  std::vector<std::string> warnings;  // it depends on the user, the machine or the environment of the start
};

Findings rehearse_start(const node::Config& config);

}  // namespace server
