// What a node and the process that runs requests for it say to each other (exec/jail/jail.h, exec/jail/jailed.h), over a pipe each. A frame is its
// length in 4 bytes, and the bytes of one of these. formats.md, "Jail". Value types, any thread. Errors of the decoders: kProtocol (R18).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "exec/executor.h"
#include "node/forward/executor.h"

namespace exec {

inline constexpr std::size_t kJailFrameMax = std::size_t{256} << 20;

// From the node.
struct JailBatch {
  std::string database;
  base::DatabaseId id;
  std::vector<node::ExecuteRequest> requests;
};
base::Bytes encode(const JailBatch& batch);
base::Result<JailBatch> decode_jail_batch(base::ByteView bytes);

// From the process: how far it is, until there is a result. The first word says that it is ready.
struct JailWord {
  Progress progress;
  std::optional<node::BatchResult> result;
};
base::Bytes encode(const JailWord& word);
base::Result<JailWord> decode_jail_word(base::ByteView bytes);

}  // namespace exec
