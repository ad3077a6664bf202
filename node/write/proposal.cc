// Transactions, parts and aborts as entries.
#include "node/write/proposal.h"

#include <utility>

namespace node {

base::Result<Proposal> make_proposal(const vfs::Submission& submission) {
  const pages::TxHeader& header = submission.tx.header;
  Proposal proposal;
  proposal.db = header.db;
  proposal.origin = header.origin;
  proposal.term = header.lease_term;
  proposal.lease = header.lease;
  proposal.parts_before = header.part_count;
  proposal.of_executor = submission.transactions == 0;
  proposal.deadline = submission.deadline;
  proposal.payload = base::share(pages::encode(submission.tx));
  if (proposal.payload->size() > base::kEntryPayloadMax)
    return base::make_error(base::Code::kTooLarge, "the transaction does not fit into the log; it was not applied");
  return proposal;
}

Proposal make_proposal(const pages::TxPart& part, base::Micros deadline) {
  Proposal proposal;
  proposal.kind = Proposal::Kind::kPart;
  proposal.db = part.db;
  proposal.origin = part.origin;
  proposal.term = part.lease_term;
  proposal.lease = part.lease;
  proposal.parts_before = part.number;
  proposal.deadline = deadline;
  proposal.payload = base::share(pages::encode(part));
  return proposal;
}

Proposal make_proposal(const pages::TxAbort& chain) {
  Proposal proposal;
  proposal.kind = Proposal::Kind::kAbort;
  proposal.db = chain.db;
  proposal.origin = chain.origin;
  proposal.term = chain.lease_term;
  proposal.lease = chain.lease;
  proposal.payload = base::share(pages::encode(chain));
  return proposal;
}

}  // namespace node
