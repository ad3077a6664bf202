// The line of one connection of an attached process to the owner of the node (vfs/process/attached.h). One thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "client/client.h"
#include "vfs/process/attached.h"

namespace ext {

std::unique_ptr<vfs::OwnerLine> make_owner_line(std::shared_ptr<client::Client> owner, std::string database);

}  // namespace ext
