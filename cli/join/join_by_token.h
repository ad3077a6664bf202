// How a blank machine joins by a token. Main thread, before any other thread runs.
#pragma once

#include <vector>

#include "base/result.h"
#include "cli/command.h"
#include "server/join/token.h"

namespace cli {

// By an option or a variable.
bool has_token(const Parsed& parsed);
// kConfig.
base::Result<server::JoinToken> read_token(const Parsed& parsed);
// For a command that starts later: kConfig if its token is none. A file may come later.
base::Status check_token_text(const Parsed& parsed);

// Whether the node of `config` has been part of a cluster, or is starting just now.
bool has_joined(const node::Config& config);
// Shows the token to a member, and saves the settings that it gets (server/start/saved_settings.h). The start that follows joins with them.
// It tries the token's addresses, `members`, and those of hints (server/join/hint.h), until one answers. Errors: those of find_node_place().
base::Status join_by_token(const Parsed& parsed, const node::Config& config, const std::vector<net::Address>& members);

}  // namespace cli
