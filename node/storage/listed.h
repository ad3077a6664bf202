// Listed: the members that this node's `nodes` has named, in <data_dir>/listed (node/cluster/scaling.h; docs/internals/formats.md). Pure.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"

namespace node {

// Incarnations, not ids: a pod that was removed comes back as a new incarnation, which no earlier list has named.
using Listed = std::vector<base::Incarnation>;
base::Bytes encode_listed(const Listed& listed);
// kCorrupt.
base::Result<Listed> decode_listed(base::ByteView bytes);

}  // namespace node
