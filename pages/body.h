// The part of an entry that may be LZ4'd: request records and patches (docs/internals/formats.md, "Entries", draws it).
// Private to pages/: tx.cc frames the bodies. Value functions, any thread.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "pages/tx.h"

namespace pages {

// The longest body before compression. With its header, the entry then stays within base::kEntryPayloadMax.
inline constexpr std::size_t kBodyMax = base::kEntryPayloadMax - 4096;
inline constexpr std::uint32_t kPageSizeMin = 512;
inline constexpr std::uint32_t kPageSizeMax = 65536;

bool valid_page_size(std::uint32_t page_size);

base::Bytes encode_body(const std::vector<RequestRecord>& requests, const std::vector<Patch>& patches);
// One of its patches. `previous`: the page of the one before, at first 0.
void encode_body_patch(base::Writer& out, const Patch& patch, PageNo& previous);

// A body as it is stored in an entry.
struct StoredBody {
  bool compressed = false;
  std::size_t plain_size = 0;
  base::Bytes bytes;
};
StoredBody store_body(base::Bytes body);
// The entry of `tx`, whose requests and patches are in `body`.
base::Bytes encode_with_body(const Tx& tx, const StoredBody& body);

// Returns the uncompressed bytes. `stored` is the rest of the entry after its metadata.
// Errors: kCorrupt when the sizes cannot be right; checked before memory is allocated.
base::Result<base::Bytes> load_body(base::ByteView stored, bool compressed, std::uint64_t plain_size);

// Read the requests first, then the patches. `page_size` 0: not known. kCorrupt names what is wrong.
base::Result<std::vector<RequestRecord>> decode_body_requests(base::Reader& reader, std::uint32_t request_count);
base::Result<std::vector<Patch>> decode_body_patches(base::Reader& reader, std::uint32_t page_size);

}  // namespace pages
