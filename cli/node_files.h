// dump and verify for the files beside the log: id, meta, the shared state and the .sums of
// each database (docs/internals/formats.md). Read-only.
// Meant for a stopped node. While a node runs, the files change and the output shows only one moment.
#pragma once

#include <functional>
#include <string>

#include "base/env.h"
#include "base/result.h"
#include "node/storage/identity.h"

namespace cli {

using Line = std::function<void(const std::string&)>;

// `path`: of the file `id`. Errors: those of the file, and of node::decode_identity().
base::Result<node::Identity> read_identity(base::Env& env, const std::string& path);
// Prints every field, one line for each file, slot and database. A file that cannot be read also gets a line.
base::Status dump_node_files(base::Env& env, const std::string& data_dir, const Line& line);
// Prints "<file>: ok" for each file that a node would accept; otherwise returns the first error.
// What a node repairs by itself is not an error: one bad slot of two,
// and bad blocks of hashes, which it computes again from the pages.
base::Status verify_node_files(base::Env& env, const std::string& data_dir, const Line& line);
// The id of the cluster that the node belongs to; 0: there is none, or its files cannot be read.
std::uint64_t cluster_of(base::Env& env, const std::string& data_dir);
// Whether it is sure that neither the log nor another member can bring that database back.
bool is_only_copy(base::Env& env, const std::string& data_dir, const std::string& database);

}  // namespace cli
