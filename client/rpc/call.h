// Call: a request to a node, as bytes for the process that owns the
// node (docs/internals/formats.md, "Service"), and the contents of the replies.
// Callers: SQL functions, the command line, and server/service/service.cc, which answers. Value types, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "client/rpc/operations.h"
#include "exec/request.h"
#include "vfs/read_level.h"

namespace rpc {

// No database has this name, so a wait for it concerns only the log.
inline constexpr char kNoDatabase[] = "/";

// Why a kExecute takes effect once, however often it is sent.
enum class Once : std::uint8_t { kNotKnown, kOnlyReads, kUsersKey, kClientsKey };
// A key of Once::kClientsKey is this, the seconds for which its answer must be kept, a space, and random digits.
inline constexpr std::string_view kClientsKey = "call ";

// Only the arguments that the operation has are sent.
struct Call {
  Op op = Op::kStatus;
  std::string text;
  std::uint64_t number = 0;
  std::uint32_t timeout_ms = 0;
  base::Bytes request;
  std::string key;
  std::uint32_t wait_ms = 0;
  Once once = Once::kNotKnown;  // not sent
};
Call freshen_call(const std::string& database, const vfs::ReadLevel& level, std::uint32_t timeout_ms);
// Whether the call may change something, so that its outcome is unknown without an answer.
bool changes(const Call& call);
// The error to report for a call whose last attempt failed with `last`. `lost`: an earlier attempt got no answer, and a write may still count.
// A call that changes nothing has no unknown outcome: it ends with kTimeout.
base::Error final_error(const Call& call, const std::optional<base::Error>& lost, const base::Error& last);
base::Bytes encode(const Call& call);
base::Result<Call> decode_call(base::ByteView bytes);  // kProtocol; hostile input (R18)

// The replies. Those of the other operations are a JSON text, or empty. Errors of the decoders: kProtocol.
struct Executed {
  base::Index committed;   // 0: nothing changed
  bool rows_lost = false;  // committed, but the leader that had the rows is gone
  base::Bytes answer;      // exec/request.h
};
base::Bytes encode(const Executed& executed);
base::Result<Executed> decode_executed(base::ByteView bytes);
// The answer for the caller of `request`. When there should be rows but they are lost: exec::without_results().
base::Result<exec::Answer> answer_in(base::ByteView reply, const exec::Request& request);
base::Bytes encode_number(std::uint64_t number);
base::Result<std::uint64_t> decode_number(base::ByteView bytes);
base::Bytes encode_value(const base::Value& value);
base::Result<base::Value> decode_value(base::ByteView bytes);
struct Found {
  base::Value value;  // NULL: a miss
  base::Index seen;   // at a miss: what the owner's databases have, at least (cache::Put::seen)
};
base::Bytes encode(const Found& found);
base::Result<Found> decode_found(base::ByteView bytes);
struct Fresh {
  base::Index decided;    // every acknowledged write that the level promises is at or below it
  base::Micros left = 0;  // vfs::Gate::fresh_for()
};
base::Bytes encode(const Fresh& fresh);
base::Result<Fresh> decode_fresh(base::ByteView bytes);

}  // namespace rpc
