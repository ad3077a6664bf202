// What nodes say to each other about write leases, and the transactions that a node sends to the leader. formats.md, "Leases", draws the bytes.
// Value types, any thread.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "node/write/proposal.h"

namespace node {

struct LeaseWord {
  enum class Kind : std::uint8_t {
    kAsk = 1,    // to the leader: a connection here wants to write
    kGrant = 2,  // by the leader: `lease` is yours; `last` is the last transaction
    // By the leader: an open transaction has it. With `lease`: that lease of yours has ended.
    // With `last` too: give it up if you lack that transaction.
    kQueued = 3,
    kCallBack = 4,  // by the leader: another node wants it
    kGiveBack = 5,  // to the leader
    // By the leader, to a node of Level::kOneRoundTrip: `lease` is yours once you have decided the transaction `last`.
    kEarlyGrant = 6,
    // To a leader of Level::kClaims: as kAsk, but `lease` has ended while a transaction here still needed it.
    kClaim = 7,
    kClaimsSent = 8,  // to a leader of Level::kClaims: it need not wait for further claims of this node
    // To the origin of a chain, of Level::kStaging: the sender has staged its parts up to `last`.
    // Without `db`, to the leader: the sender has room for `lease` bytes of parts after `last` (chain_room.h).
    kStaged = 9,
  };
  Kind kind = Kind::kAsk;
  base::Term term;
  base::DatabaseId db;
  base::LeaseId lease;
  base::LogId last;
  bool others_wait = false;
};
base::Bytes encode(const LeaseWord& word);
base::Result<LeaseWord> decode_lease_word(base::ByteView body);  // kProtocol; hostile input (R18)

// An entry of a transaction for the leader's log (node/write/proposal.h). Without deadline and callback.
base::Bytes encode(const Proposal& proposal);
base::Result<Proposal> decode_proposal(base::ByteView body);

// The leader of `term` did not take it and never will. When only its lease has ended, it can be proposed anew under another one.
struct ProposalRefusal {
  base::Term term;
  base::Origin origin;
  std::uint32_t part = 0;  // Origins::Key
  base::DatabaseId db;
  base::LeaseId lease;
  bool lease_ended = false;
  base::Error error;
};
base::Bytes encode(const ProposalRefusal& refusal);
base::Result<ProposalRefusal> decode_proposal_refusal(base::ByteView body);

}  // namespace node
