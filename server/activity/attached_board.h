// The activity board of an attached process. The owner of the node maps its slots, and gets its slow transactions (ARCHITECTURE 14).
// It needs no thread, and never waits for an answer of the owner. SQL threads.
#pragma once

#include <memory>
#include <string>

#include "vfs/activity/board.h"

namespace server {

std::shared_ptr<vfs::ActivityBoard> make_attached_board(const std::string& data_dir);

}  // namespace server
