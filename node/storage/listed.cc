// See listed.h.
#include "node/storage/listed.h"

namespace node {
namespace {

constexpr std::uint8_t kListedVersion = 1;

}  // namespace

base::Bytes encode_listed(const Listed& listed) {
  base::Writer out;
  out.u8(kListedVersion);
  for (const base::Incarnation incarnation : listed) out.u64(incarnation.value);
  return out.take();
}

base::Result<Listed> decode_listed(base::ByteView bytes) {
  base::Reader in(bytes);
  if (in.u8() != kListedVersion || in.remaining() % sizeof(std::uint64_t) != 0)
    return base::make_error(base::Code::kCorrupt, "it is damaged, or of a later version");
  Listed listed;
  while (in.remaining() > 0) listed.push_back(base::Incarnation{in.u64()});
  return listed;
}

}  // namespace node
