// Fuzz target: the calls of the local socket (client/rpc/call.cc), and what they carry about a turn to write (client/rpc/turn_call.cc). What
// decodes encodes to the same. A change that decodes is added to a group (vfs/pipeline/group.h) whole or not at all.
//
// input: choice u8 % 6: 0 call, 1 wish, 2 turn, 3 change, 4 commit, 5 lost commit | bytes
#include "client/rpc/call.h"
#include "tests/ext/turn_samples.h"
#include "tests/fuzz/codec.h"
#include "vfs/pipeline/group.h"

namespace {

constexpr auto kEncode = [](const auto& value) { return rpc::encode(value); };

void check_turn(base::ByteView bytes) {
  const auto turn = fuzz::check_exact(bytes, rpc::decode_turn, kEncode);
  if (!turn) return FUZZ_REQUIRE(turn.error().code == base::Code::kProtocol);
  for (const auto& layer : turn->tip.layers)
    for (const vfs::Layer::Page& page : layer->pages) FUZZ_REQUIRE(layer->find(page.patch->page) == &page);
  FUZZ_CANARY(turn->tip.mode == vfs::PipelineMode::kFull && turn->tip.layers.size() == 1);
}

void check_change(base::ByteView bytes) {
  const auto same = [](const vfs::Change& one, const vfs::Change& two) {
    return one.alone == two.alone && one.of_executor == two.of_executor && one.others_wait == two.others_wait &&
           one.changed.size() == two.changed.size() && one.tx.patches.size() == two.tx.patches.size();
  };
  const auto change = fuzz::check_stable(bytes, rpc::decode_change, kEncode, same);
  if (!change) return;
  vfs::Group group(1, *change, 0);
  for (int round = 0; round < 2; ++round) {  // the second one merges each patch with itself
    const auto before = group.layer;
    const std::size_t members = group.members.size();
    const bool added = group.add(*change, 0, {}).has_value();
    FUZZ_REQUIRE(group.members.size() == members + (added ? 1 : 0));
    FUZZ_REQUIRE(added ? group.layer->pages.size() == change->tx.patches.size() : group.layer == before);
  }
}

// An error with an unknown number becomes another one.
void check_commit(base::ByteView bytes) {
  const auto same = [](const vfs::Commit& one, const vfs::Commit& two) {
    return one.outcome.kind == two.outcome.kind && one.outcome.id == two.outcome.id && one.published == two.published &&
           one.digest == two.digest && one.header.has_value() == two.header.has_value();
  };
  const auto commit = fuzz::check_stable(bytes, rpc::decode_commit, kEncode, same);
  FUZZ_REQUIRE(commit || commit.error().code == base::Code::kProtocol);
}

template <class Decode>
void check_plain(base::ByteView bytes, Decode decode) {
  const auto value = fuzz::check_exact(bytes, decode, kEncode);
  FUZZ_REQUIRE(value || value.error().code == base::Code::kProtocol);
}

}  // namespace

void fuzz::run(base::ByteView input) {
  Input in(input);
  const int choice = in.u8() % 7;
  if (choice == 0) check_plain(in.rest(), rpc::decode_call);
  if (choice == 1) check_plain(in.rest(), rpc::decode_lock_request);
  if (choice == 2) check_turn(in.rest());
  if (choice == 3) check_change(in.rest());
  if (choice == 4) check_commit(in.rest());
  if (choice == 5) check_plain(in.rest(), rpc::decode_lost_commit);
  if (choice == 6) check_plain(in.rest(), rpc::decode_fresh);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const rpc::Call call{rpc::Op::kTakeTurn, "app.db", 5, 10'000, rpc::encode(turn_samples::wish()), "", 2'000};
  return {{"valid-call", chosen(0, rpc::encode(call))},
          {"valid-wish", chosen(1, rpc::encode(turn_samples::wish()))},
          {"valid-turn", chosen(2, rpc::encode(turn_samples::turn()))},
          {"valid-change", chosen(3, rpc::encode(turn_samples::change()))},
          {"valid-committed", chosen(4, rpc::encode(turn_samples::committed()))},
          {"valid-refused", chosen(4, rpc::encode(turn_samples::refused()))},
          {"valid-fresh", chosen(6, rpc::encode(rpc::Fresh{base::Index{7}, 50'000}))},
          {"valid-lost-commit", chosen(5, rpc::encode(turn_samples::lost_commit()))}};
}
