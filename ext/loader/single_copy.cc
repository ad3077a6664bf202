// The token of the process (ext/loader/single_copy.h).
//
// The core has two ELF notes with the owner "hiqlite" (ext/loader/core_entry.cc). Their descriptors are signed
// distances of 4 bytes each, in the machine's byte order:
//
//   type 2   | to the Token | to the ELF header |   each from its own address, as the linker placed the note
//   type 1   | to the Token |                       from its own address; the only note up to release 0.4
//
// Tools such as patchelf move notes, but neither code nor data. The difference of the two distances of type 2 is the
// Token's offset from the load address, wherever the note lies now.
// Token and notes keep this layout in every version, so that old and new copies find each other.
#include "ext/loader/single_copy.h"

#include <elf.h>
#include <link.h>

#include <atomic>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>

namespace {

struct Token {
  std::atomic<std::uint32_t> claimed{0};  // 1: the process belongs to this copy
};

}  // namespace

// It has a C name because the note refers to it.
extern "C" {
__attribute__((visibility("hidden"), used)) Token hiqlite_process_token;
}

namespace ext {
namespace {

struct NoteKind {
  std::uint32_t type;
  std::uint32_t descriptor_size;
};
constexpr NoteKind kFixedNote{1, 4};
constexpr NoteKind kMovableNote{2, 8};
constexpr char kNoteOwner[8] = "hiqlite";

constexpr std::size_t round_up(std::size_t value, std::size_t alignment) {
  return (value + alignment - 1) / alignment * alignment;
}

// The descriptor of our note of this kind, or null.
const char* find_in_notes(const char* notes, std::size_t size, std::size_t alignment, NoteKind kind) {
  std::size_t at = 0;
  while (at + sizeof(ElfW(Nhdr)) <= size) {
    ElfW(Nhdr) header;
    std::memcpy(&header, notes + at, sizeof header);
    const std::size_t name = at + sizeof header;
    const std::size_t descriptor = at + round_up(sizeof header + header.n_namesz, alignment);
    const std::size_t end = descriptor + header.n_descsz;
    if (end > size) return nullptr;
    if (header.n_type == kind.type && header.n_namesz == sizeof kNoteOwner && header.n_descsz == kind.descriptor_size &&
        std::memcmp(notes + name, kNoteOwner, sizeof kNoteOwner) == 0)
      return notes + descriptor;
    at = round_up(end, alignment);
  }
  return nullptr;
}

const char* find_note(const dl_phdr_info& object, NoteKind kind) {
  for (const ElfW(Phdr) & segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader tells addresses
    const auto* notes = reinterpret_cast<const char*>(object.dlpi_addr + segment.p_vaddr);
    if (const char* found = find_in_notes(notes, segment.p_memsz, segment.p_align == 8 ? 8 : 4, kind)) return found;
  }
  return nullptr;
}

// Unsigned, so that sums wrap around.
std::uintptr_t distance_at(const char* place) {
  std::int32_t distance = 0;
  std::memcpy(&distance, place, sizeof distance);
  return static_cast<std::uintptr_t>(static_cast<std::intptr_t>(distance));
}

// `offset`: of the token, from the object's load address. A tool may have moved the only note of an earlier release,
// which then leads out of the object's data. Such a copy may be running, so it counts as claimed.
bool is_claimed_at(const dl_phdr_info& object, std::uintptr_t offset) {
  for (const ElfW(Phdr) & segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
    const bool is_data = segment.p_type == PT_LOAD && (segment.p_flags & PF_W) != 0;
    if (!is_data || offset < segment.p_vaddr || offset > segment.p_vaddr + segment.p_memsz - sizeof(Token)) continue;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader tells addresses
    const auto* token = reinterpret_cast<const Token*>(object.dlpi_addr + offset);
    return token != &hiqlite_process_token && token->claimed.load() != 0;
  }
  return true;
}

bool is_claimed_by_other(const dl_phdr_info& object) {
  if (const char* const note = find_note(object, kMovableNote))
    return is_claimed_at(object, distance_at(note) - (sizeof(std::int32_t) + distance_at(note + sizeof(std::int32_t))));
  if (const char* const note = find_note(object, kFixedNote))
    return is_claimed_at(object, reinterpret_cast<std::uintptr_t>(note) + distance_at(note) - object.dlpi_addr);
  return false;
}

struct Scan {
  bool taken = false;
  std::string by;
};

int look_for_claim(dl_phdr_info* object, std::size_t, void* argument) {
  if (!is_claimed_by_other(*object)) return 0;
  auto& scan = *static_cast<Scan*>(argument);
  scan.taken = true;
  scan.by = object->dlpi_name[0] != '\0' ? object->dlpi_name : "the program itself";
  return 1;
}

// Runs once, under the loader's lock (which is recursive in glibc). So the search and the claim are one step.
int scan_and_claim(dl_phdr_info*, std::size_t, void* argument) {
  auto& scan = *static_cast<Scan*>(argument);
  dl_iterate_phdr(look_for_claim, &scan);
  if (!scan.taken) hiqlite_process_token.claimed.store(1);
  return 1;
}

}  // namespace

base::Status claim_process() {
  Scan scan;
  dl_iterate_phdr(scan_and_claim, &scan);
  if (!scan.taken) return base::ok();
  return base::make_error(base::Code::kRefused, "another copy of the extension is already loaded in this process: " +
                                                    scan.by + "; load that one");
}

void release_process() { hiqlite_process_token.claimed.store(0); }

}  // namespace ext
