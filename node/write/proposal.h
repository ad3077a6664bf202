// Proposal: one entry of a transaction as it goes to the leader: a whole transaction, a part of a chain or its final entry, or the end of a chain
// (R15). Databases::propose() takes it on the leader's node. Value type, any thread.
#pragma once

#include <cstdint>
#include <functional>

#include "base/bytes.h"
#include "base/ids.h"
#include "vfs/gate.h"

namespace node {

struct Proposal {
  enum class Kind : std::uint8_t {
    kTransaction,  // takes effect when it is committed, with the parts before it
    kPart,
    kAbort,  // the chain has no final entry; nobody waits for an outcome
  };
  Kind kind = Kind::kTransaction;
  base::DatabaseId db;
  base::Origin origin;
  base::Term term;
  base::LeaseId lease;
  std::uint32_t parts_before = 0;  // entries of the same chain
  bool of_executor = false;        // carries forwarded requests
  base::SharedBytes payload;
  base::Micros deadline = 0;
  std::function<void(vfs::Outcome)> done = {};
  std::function<void()> sent = {};  // as in vfs::Submission
};

// They encode the entry; the callbacks are left empty. kTooLarge: an entry cannot hold it.
base::Result<Proposal> make_proposal(const vfs::Submission& submission);
Proposal make_proposal(const pages::TxPart& part, base::Micros deadline);
Proposal make_proposal(const pages::TxAbort& chain);

}  // namespace node
