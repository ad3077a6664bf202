// What an attached process and the owner of the node say to each other about write transactions (vfs/process/attached.h). docs/internals/formats.md,
// "Service", draws the bytes. Value types, any thread. Errors of the decoders: kProtocol (hostile input, R18).
#pragma once

#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "vfs/image/database.h"
#include "vfs/process/attached.h"

namespace rpc {

// Without its times, which are arguments of the call.
base::Bytes encode(const vfs::LockRequest& wish);
base::Result<vfs::LockRequest> decode_lock_request(base::ByteView bytes);

struct Turn {
  base::Origin ticket;  // names the transaction in its log entry
  vfs::Tip tip;
};
base::Bytes encode(const Turn& turn);
base::Result<Turn> decode_turn(base::ByteView bytes);

// Without its deadline.
base::Bytes encode(const vfs::Change& change);
base::Result<vfs::Change> decode_change(base::ByteView bytes);

base::Bytes encode(const vfs::Commit& commit);
base::Result<vfs::Commit> decode_commit(base::ByteView bytes);

struct LostCommit {
  base::DatabaseId db;
  base::Origin ticket;
  base::LogId after;    // the last transaction that was published at its turn
  base::LogId through;  // the last one that was published under a later lease
};
base::Bytes encode(const LostCommit& lost);
base::Result<LostCommit> decode_lost_commit(base::ByteView bytes);

// For kBeginWrite, which a library or an owner without pipelines uses.
struct WriteBegun {
  vfs::Grant grant;
  vfs::CommittedState state;
};
base::Bytes encode(const WriteBegun& begun);
base::Result<WriteBegun> decode_write_begun(base::ByteView bytes);

struct AttachedCommit {
  pages::Tx tx;
  std::vector<vfs::ChangedPage> changed;
};
base::Bytes encode_commit(const pages::Tx& tx, const std::vector<vfs::ChangedPage>& changed);
base::Result<AttachedCommit> decode_attached_commit(base::ByteView bytes);
// The list with which a commit begins. The reader stops behind it.
base::Bytes encode_changed(std::span<const vfs::ChangedPage> changed);
base::Result<std::vector<vfs::ChangedPage>> read_changed(base::Reader& in);

base::Bytes encode(const vfs::Outcome& outcome);
base::Result<vfs::Outcome> decode_outcome(base::ByteView bytes);

base::Bytes encode(const base::Origin& origin);
base::Result<base::Origin> decode_origin(base::ByteView bytes);

base::Bytes encode(const vfs::AttachedDatabaseInfo& info);
base::Result<vfs::AttachedDatabaseInfo> decode_database_info(base::ByteView bytes);

}  // namespace rpc
