// Fuzz target: what nodes say to each other around Raft (node/cluster/hello.h) and what a node keeps about itself (node/storage/meta.h): decoders
// and their encoders. Where one thing has one encoding, the very bytes come back.
//
// input: choice u8 % 8: 0 meta, 1 hello, 2 frame, 3 forward, 4 forward reply, 5 control, 6 control reply, 7 listed | bytes
#include <tuple>

#include "node/cluster/hello.h"
#include "node/read/lease_message.h"
#include "node/session/renewal_message.h"
#include "node/snapshot/copy.h"
#include "node/storage/listed.h"
#include "node/storage/meta.h"
#include "node/write/lease_frames.h"
#include "pages/tx.h"
#include "tests/fuzz/codec.h"

namespace {

using base::ByteView;

void check_meta(ByteView bytes) {
  const auto meta = fuzz::check_stable(
      bytes, node::decode_meta, [](const node::Meta& it) { return node::encode(it); },
      [](const node::Meta& a, const node::Meta& b) {
        bool same =
            std::tie(a.node, a.incarnation, a.boot, a.cluster, a.promise, a.catalogue.at, a.catalogue.formed) ==
                std::tie(b.node, b.incarnation, b.boot, b.cluster, b.promise, b.catalogue.at, b.catalogue.formed) &&
            a.floor.at == b.floor.at && a.floor.configuration == b.floor.configuration &&
            a.catalogue.rows.size() == b.catalogue.rows.size();
        for (std::size_t i = 0; same && i < a.catalogue.rows.size(); ++i) {
          const node::CatalogueRow& x = a.catalogue.rows[i];
          const node::CatalogueRow& y = b.catalogue.rows[i];
          same = std::tie(x.id, x.created, x.name, x.page_size, x.last, x.digest, x.size) ==
                 std::tie(y.id, y.created, y.name, y.page_size, y.last, y.digest, y.size);
        }
        return same;
      });
  if (!meta)
    return FUZZ_REQUIRE(meta.error().code == base::Code::kCorrupt || meta.error().code == base::Code::kArgument ||
                        meta.error().code == base::Code::kNewerFormat);
  for (const node::CatalogueRow& row : meta->catalogue.rows) FUZZ_REQUIRE_OK(pages::valid_database_name(row.name));
  FUZZ_CANARY(meta->catalogue.rows.size() == 1 && meta->catalogue.rows[0].page_size != 4096);
}

void check_snapshot(const node::Frame& frame) {
  const auto encode = [](const auto& it) { return node::encode(it); };
  const auto same = [](const auto& a, const auto& b) { return node::encode(a) == node::encode(b); };
  if (frame.kind == node::FrameKind::kCopy) {
    const auto request = fuzz::check_exact(frame.body, node::decode_copy_request, encode);
    if (request && request->pages.size() <= 8) {
      const node::CopyStatus progress = node::reported_in(*request);
      FUZZ_REQUIRE(progress.round == 0 || node::report_of(progress).pages == request->pages);
    }
  }
  if (frame.kind != node::FrameKind::kCopyReply) return;
  const auto reply = fuzz::check_stable(frame.body, node::decode_copy_reply, encode, same);
  if (!reply || !reply->body) return;
  static_cast<void>(fuzz::check_exact(*reply->body, node::decode_copy_hashes, encode));
  static_cast<void>(fuzz::check_stable(*reply->body, node::decode_copy_plan, encode, same));
}

void check_frame(ByteView bytes) {
  const auto frame = node::parse_frame(bytes);
  if (!frame) return FUZZ_REQUIRE(frame.error().code == base::Code::kProtocol);
  fuzz::accepted();
  const auto again = node::make_frame(frame->kind, frame->cluster, frame->body);
  FUZZ_REQUIRE(std::equal(again->begin(), again->end(), bytes.begin(), bytes.end()));
  if (frame->kind == node::FrameKind::kLease) {
    const auto word = fuzz::check_exact(frame->body, node::decode_lease_word,
                                        [](const node::LeaseWord& it) { return node::encode(it); });
    FUZZ_REQUIRE(word || word.error().code == base::Code::kProtocol);
  }
  if (frame->kind == node::FrameKind::kReadLease) {
    const auto message = fuzz::check_exact(frame->body, node::decode_read_lease_message,
                                           [](const node::ReadLeaseMessage& it) { return node::encode(it); });
    FUZZ_REQUIRE(message || message.error().code == base::Code::kProtocol);
  }
  if (frame->kind == node::FrameKind::kRenewal) {
    const auto message = fuzz::check_exact(frame->body, node::decode_renewal_message,
                                           [](const node::RenewalMessage& it) { return node::encode(it); });
    FUZZ_REQUIRE(message || message.error().code == base::Code::kProtocol);
  }
  check_snapshot(*frame);
  if (frame->kind != node::FrameKind::kAnnouncement) return;
  FUZZ_REQUIRE(frame->body.size() > 1 || node::announced_level(*frame) == node::Level::kBase);
  FUZZ_REQUIRE(node::announced_level(*frame) <= node::Level::kNewest);
  FUZZ_REQUIRE(node::announced_lease_times(*frame).has_value() == (frame->body.size() >= 14));
  if (const auto standing = node::announced_standing(*frame))
    FUZZ_REQUIRE(frame->body.size() >= 19 + 8 * standing->connected.size());
  const auto format = node::decode_announcement(*frame);
  FUZZ_REQUIRE(format ? *format >= base::kFormatBase : format.error().code == base::Code::kProtocol);
}

// An error's code travels as a number; one that is not known becomes another.
void check_reply(ByteView bytes) {
  const auto reply = fuzz::check_stable(
      bytes, node::decode_forward_reply, [](const node::ForwardReply& it) { return node::encode(it); },
      [](const node::ForwardReply& a, const node::ForwardReply& b) {
        return std::tie(a.origin, a.term, a.verdict, a.committed, a.apply_through, a.error.code, a.error.message,
                        a.error.sqlite_code, a.body) == std::tie(b.origin, b.term, b.verdict, b.committed,
                                                                 b.apply_through, b.error.code, b.error.message,
                                                                 b.error.sqlite_code, b.body);
      });
  if (!reply) FUZZ_REQUIRE(reply.error().code == base::Code::kProtocol);
}

}  // namespace

void fuzz::run(base::ByteView input) {
  Input in(input);
  const std::uint8_t choice = in.u8() % 8;
  const ByteView bytes = in.rest();
  switch (choice) {
    case 0:
      return check_meta(bytes);
    case 1: {
      const auto hello = check_exact(bytes, node::decode_hello, [](const node::Hello& it) { return node::encode(it); });
      return FUZZ_REQUIRE(hello || hello.error().code == base::Code::kProtocol);
    }
    case 2:
      return check_frame(bytes);
    case 3: {
      const auto forward =
          check_exact(bytes, node::decode_forward, [](const node::Forward& it) { return node::encode(it); });
      // Without a name the body is a command of the shared state.
      if (forward && !forward->database.empty()) FUZZ_REQUIRE_OK(pages::valid_database_name(forward->database));
      return;
    }
    case 4:
      return check_reply(bytes);
    case 5: {
      const auto control =
          check_exact(bytes, node::decode_control, [](const node::Control& it) { return node::encode(it); });
      return FUZZ_REQUIRE(control || control.error().code == base::Code::kProtocol);
    }
    case 7: {
      const auto listed = check_exact(bytes, node::decode_listed, node::encode_listed);
      return FUZZ_REQUIRE(listed || listed.error().code == base::Code::kCorrupt);
    }
    default: {
      const auto reply = check_stable(
          bytes, node::decode_control_reply, [](const node::ControlReply& it) { return node::encode(it); },
          [](const auto& a, const auto& b) {
            return a.token == b.token && a.error.code == b.error.code && a.error.message == b.error.message;
          });
      FUZZ_REQUIRE(reply || reply.error().code == base::Code::kProtocol);
    }
  }
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const base::Origin origin{base::Incarnation(0x1122), 3, 4};
  const base::LogId id{base::Term(3), base::Index(9)};
  const node::Ballot ballot{2, base::Incarnation(0x77)};
  node::Meta meta;
  meta.node = base::NodeId(1);
  meta.incarnation = base::Incarnation(0x99);
  meta.boot = 4;
  meta.cluster = meta.promise = ballot;
  raft::Configuration configuration;
  configuration.voters = {{{base::NodeId(1), base::Incarnation(0x99)}, "a:1", "a:2"}};
  meta.floor = {id, configuration, {}};
  meta.catalogue = {
      id, 5, true, base::Index(3), base::Index(0), {{base::DatabaseId(2), base::Term(1), "app.db", 4096, id, 42, 7}}};
  node::Meta empty;
  empty.node = base::NodeId(1);
  const node::Hello hello{
      base::Incarnation(0x99), 4, ballot, ballot, base::Term(3), id, 0x1234, true, false, true, false, "a:1", "a:2"};
  const auto frame = node::make_frame(node::FrameKind::kForward, 77, base::view_of("body"));
  const node::Forward forward{base::Term(3), origin, 2, 1000, "app.db", base::copy_of(base::view_of("request"))};
  const node::Forward command{base::Term(3), origin, 2, 1000, "", base::copy_of(base::view_of("command"))};
  node::ForwardReply reply{origin, base::Term(3), node::ForwardVerdict::kFailed, id, base::Index(9), {}, {}};
  reply.error = base::make_error(base::Code::kTimeout, "too late");
  const node::Control control{node::ControlKind::kDrop, 5, base::Bytes(8, std::byte{7})};
  const node::ControlReply refusal{5, base::make_error(base::Code::kExists, "it is there")};
  const node::LeaseWord grant{
      node::LeaseWord::Kind::kEarlyGrant, base::Term(3), base::DatabaseId(2), base::LeaseId(5), id, true};
  const node::LeaseWord claim{
      node::LeaseWord::Kind::kClaim, base::Term(3), base::DatabaseId(2), base::LeaseId(5), {}, false};
  const node::ReadLeaseMessage ask{node::ReadLeaseMessage::Kind::kAsk, base::Term(3), 8, base::Index(9)};
  return {{"valid-meta", chosen(0, node::encode(meta))},
          {"valid-meta-empty", chosen(0, node::encode(empty))},
          {"valid-hello", chosen(1, node::encode(hello))},
          {"valid-frame", chosen(2, *frame)},
          {"valid-early-grant", chosen(2, *node::make_frame(node::FrameKind::kLease, 77, node::encode(grant)))},
          {"valid-claim", chosen(2, *node::make_frame(node::FrameKind::kLease, 77, node::encode(claim)))},
          {"valid-read-lease", chosen(2, *node::make_frame(node::FrameKind::kReadLease, 77, node::encode(ask)))},
          {"valid-renewal",
           chosen(2, *node::make_frame(node::FrameKind::kRenewal, 77, node::encode(node::RenewalMessage{})))},
          {"valid-announcement", chosen(2, *node::make_announcement(2, node::Level::kOneRoundTrip))},
          {"valid-forward", chosen(3, node::encode(forward))},
          {"valid-forward-command", chosen(3, node::encode(command))},
          {"valid-forward-reply", chosen(4, node::encode(reply))},
          {"valid-control", chosen(5, node::encode(control))},
          {"valid-listed", chosen(7, node::encode_listed({base::Incarnation(0x99)}))},
          {"valid-control-reply", chosen(6, node::encode(refusal))}};
}
