// The frames of write leases (docs/internals/formats.md, "Leases").
#include "node/write/lease_frames.h"

#include "base/error_bytes.h"
#include "node/cluster/hello.h"
#include "node/id_codec.h"
#include "pages/tx.h"

namespace node {
namespace {

using base::Reader;
using base::Result;
using base::Writer;

base::Error malformed(const char* what) {
  return base::make_error(base::Code::kProtocol, std::string("malformed ") + what + " frame");
}

pages::EntryType type_of(Proposal::Kind kind) {
  switch (kind) {
    case Proposal::Kind::kTransaction:
      return pages::EntryType::kTx;
    case Proposal::Kind::kPart:
      return pages::EntryType::kTxPart;
    case Proposal::Kind::kAbort:
      return pages::EntryType::kTxAbort;
  }
  return pages::EntryType::kTx;
}

}  // namespace

base::Bytes encode(const LeaseWord& word) {
  Writer out;
  out.u8(static_cast<std::uint8_t>(word.kind));
  out.u64(word.term.value);
  out.u64(word.db.value);
  out.u64(word.lease.value);
  write_log_id(out, word.last);
  out.u8(word.others_wait);
  return out.take();
}

Result<LeaseWord> decode_lease_word(base::ByteView body) {
  Reader in(body);
  LeaseWord word;
  const std::uint8_t kind = in.u8();
  word.term = base::Term{in.u64()};
  word.db = base::DatabaseId{in.u64()};
  word.lease = base::LeaseId{in.u64()};
  word.last = read_log_id(in);
  const std::uint8_t others_wait = in.u8();
  if (!in.at_end() || kind < 1 || kind > static_cast<std::uint8_t>(LeaseWord::Kind::kStaged) || others_wait > 1)
    return malformed("lease");
  word.kind = static_cast<LeaseWord::Kind>(kind);
  word.others_wait = others_wait == 1;
  return word;
}

base::Bytes encode(const Proposal& proposal) {
  Writer out;
  out.buffer().reserve(80 + proposal.payload->size());
  out.u8(static_cast<std::uint8_t>(proposal.kind));
  out.u64(proposal.term.value);
  write_origin(out, proposal.origin);
  out.u64(proposal.db.value);
  out.u64(proposal.lease.value);
  out.u32(proposal.parts_before);
  out.blob(*proposal.payload);
  return out.take();
}

Result<Proposal> decode_proposal(base::ByteView body) {
  Reader in(body);
  Proposal proposal;
  const std::uint8_t kind = in.u8();
  proposal.term = base::Term{in.u64()};
  proposal.origin = read_origin(in);
  proposal.db = base::DatabaseId{in.u64()};
  proposal.lease = base::LeaseId{in.u64()};
  proposal.parts_before = in.u32();
  proposal.payload = base::share(base::copy_of(in.blob()));
  if (!in.at_end() || kind > static_cast<std::uint8_t>(Proposal::Kind::kAbort)) return malformed("proposal");
  proposal.kind = static_cast<Proposal::Kind>(kind);
  const auto type = pages::entry_type(*proposal.payload);
  if (!type || *type != type_of(proposal.kind)) return malformed("proposal");
  return proposal;
}

base::Bytes encode(const ProposalRefusal& refusal) {
  Writer out;
  out.u64(refusal.term.value);
  write_origin(out, refusal.origin);
  out.u32(refusal.part);
  out.u64(refusal.db.value);
  out.u64(refusal.lease.value);
  out.u8(refusal.lease_ended);
  base::write_error(out, refusal.error);
  return out.take();
}

Result<ProposalRefusal> decode_proposal_refusal(base::ByteView body) {
  Reader in(body);
  ProposalRefusal refusal;
  refusal.term = base::Term{in.u64()};
  refusal.origin = read_origin(in);
  refusal.part = in.u32();
  refusal.db = base::DatabaseId{in.u64()};
  refusal.lease = base::LeaseId{in.u64()};
  const std::uint8_t lease_ended = in.u8();
  refusal.error = base::read_error(in);
  if (!in.at_end() || lease_ended > 1) return malformed("refusal");
  refusal.lease_ended = lease_ended == 1;
  return refusal;
}

}  // namespace node
