// The connections of this process to the owners of nodes that no call uses at the moment. To connect and to close takes about a
// third of the time of a short call. Any thread. A forked child begins without any.
#pragma once

#include <memory>
#include <string>

#include "net/local/local_client.h"

namespace server {

// Null: there is none whose owner is still connected. A request to a dead owner would have an unknown outcome.
std::unique_ptr<net::LocalClient> take_idle_line(const std::string& data_dir);
void keep_idle_line(const std::string& data_dir, std::unique_ptr<net::LocalClient> line);
void close_idle_lines(const std::string& data_dir);

}  // namespace server
