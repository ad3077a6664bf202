// One value of each thing that client/rpc/turn_call.cc encodes, with every field set: for the golden files and the corpus of the fuzzer.
#pragma once

#include <memory>

#include "client/rpc/attached_call.h"

namespace turn_samples {

inline constexpr base::Origin kTicket{base::Incarnation{0x1112131415161718}, 3, 41};
inline constexpr base::LogId kPublished{base::Term{7}, base::Index{300}};

// Byte i is i + 1, so the bytes are the same in any byte order.
inline vfs::WalIndexHeader header() {
  vfs::WalIndexHeader out;
  auto* const bytes = reinterpret_cast<std::byte*>(&out);
  for (std::size_t at = 0; at < sizeof out; ++at) bytes[at] = static_cast<std::byte>(at + 1);
  return out;
}

inline pages::Patch patch(pages::PageNo page, pages::PatchKind kind) {
  return {page, kind, {std::byte{24}, std::byte{2}, std::byte{0xab}, std::byte{0xcd}}};
}

inline vfs::LockRequest wish() { return {.mode = vfs::PipelineMode::kFull, .reserves = true}; }

inline rpc::Turn turn() {
  const auto page = [](pages::PageNo number, pages::PatchKind kind) {
    return vfs::Layer::Page{std::make_shared<const pages::Patch>(patch(number, kind))};
  };
  const vfs::Layer in_flight{21, {page(1, pages::PatchKind::kRuns), page(200, pages::PatchKind::kZeros)}};
  const vfs::Layer open{22, {page(200, pages::PatchKind::kRuns)}};
  return {kTicket,
          {.grant = {base::Term{8}, base::LeaseId{0x800000005}, {}},
           .mode = vfs::PipelineMode::kSafe,
           .published = kPublished,
           .header = header(),
           .layers = {std::make_shared<const vfs::Layer>(in_flight), std::make_shared<const vfs::Layer>(open)},
           .digest = 0x2122232425262728,
           .page_count = 200}};
}

inline vfs::Change change() {
  vfs::Change out{.changed = {{2, 0x3132333435363738, 0x4142434445464748}}, .alone = true, .others_wait = true};
  out.tx.header = {.db = base::DatabaseId{5},
                   .parent = kPublished,
                   .digest_before = 0x2122232425262728,
                   .origin = kTicket,
                   .lease_term = base::Term{8},
                   .lease = base::LeaseId{0x800000005},
                   .page_size = 4096,
                   .size_after = 200,
                   .patch_count = 1};
  out.tx.patches = {patch(2, pages::PatchKind::kRuns)};
  return out;
}

inline vfs::Commit committed() {
  const base::Error late = base::make_error(base::Code::kTimeout, "late");
  return {{vfs::OutcomeKind::kCommitted, {base::Term{8}, base::Index{301}}, late}, true, 0x5152535455565758, header()};
}

inline vfs::Commit refused() {
  return {{vfs::OutcomeKind::kNotApplied, {}, base::make_error(base::Code::kLeaseLost, "too late")}};
}

inline rpc::LostCommit lost_commit() {
  return {base::DatabaseId{5}, kTicket, kPublished, {base::Term{9}, base::Index{310}}};
}

}  // namespace turn_samples
