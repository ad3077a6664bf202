// Identity: who a data directory belongs to (R10), and its file <data_dir>/id, written once in a life and when the format rises. Callers:
// node/storage/data_dir.cc, node/storage/meta_store.cc. docs/internals/formats.md, "Identity", draws the bytes.
#pragma once

#include "base/bytes.h"
#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"

namespace node {

struct Identity {
  base::NodeId node;
  base::Incarnation incarnation;
  base::Format format = base::kFormatBase;  // that the cluster uses
};
base::Bytes encode(const Identity& identity);
// kCorrupt; kNewerFormat: a whole file of a format newer than `known`. Hostile input (R18).
base::Result<Identity> decode_identity_up_to(base::ByteView bytes, base::Format known);
base::Result<Identity> decode_identity(base::ByteView bytes);

}  // namespace node
