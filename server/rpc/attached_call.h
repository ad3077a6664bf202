// What an attached process and the owner of the node say to each other about write transactions (vfs/process/attached.h). docs/internals/formats.md,
// "Service", draws the bytes. Value types, any thread. Errors of the decoders: kProtocol (hostile input, R18).
#pragma once

#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "vfs/process/attached.h"

namespace rpc {

base::Bytes encode(const vfs::WriteBegun& begun);
base::Result<vfs::WriteBegun> decode_write_begun(base::ByteView bytes);

struct AttachedCommit {
  pages::Tx tx;
  std::vector<vfs::ChangedPage> changed;
};
base::Bytes encode_commit(const pages::Tx& tx, const std::vector<vfs::ChangedPage>& changed);
base::Result<AttachedCommit> decode_attached_commit(base::ByteView bytes);

base::Bytes encode(const vfs::Outcome& outcome);
base::Result<vfs::Outcome> decode_outcome(base::ByteView bytes);

base::Bytes encode(const base::Origin& origin);
base::Result<base::Origin> decode_origin(base::ByteView bytes);

base::Bytes encode(const vfs::AttachedDatabaseInfo& info);
base::Result<vfs::AttachedDatabaseInfo> decode_database_info(base::ByteView bytes);

}  // namespace rpc
