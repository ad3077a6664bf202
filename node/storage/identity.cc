// The id file's bytes (docs/internals/formats.md, "Identity").
#include "node/storage/identity.h"

#include <string>
#include <string_view>

#include "base/checksum.h"

namespace node {
namespace {

constexpr std::string_view kPrefix = "HQLID";
constexpr std::size_t kMagicSize = 8;  // the prefix, and the version in three digits

std::string magic_of(base::Format format) {
  const std::string digits = std::to_string(base::version_of(format));
  return std::string(kPrefix) + std::string(kMagicSize - kPrefix.size() - digits.size(), '0') + digits;
}

// 0: it is the magic of no format up to `known`.
base::Format format_in(std::string_view magic, base::Format known) {
  for (base::Format format = known; format >= base::kFormatBase; --format)
    if (magic == magic_of(format)) return format;
  return 0;
}

// Later versions keep the beginning of the magic, and the checksum of everything at the end.
bool newer(base::ByteView bytes, base::Format known) {
  if (bytes.size() < kMagicSize + 4) return false;
  const std::string_view magic = base::text_of(bytes.first(kMagicSize));
  return magic.starts_with(kPrefix) && magic > magic_of(known) &&
         base::load_u32(bytes.data() + bytes.size() - 4) == base::crc32c(bytes.first(bytes.size() - 4));
}

}  // namespace

base::Bytes encode(const Identity& identity) {
  base::Writer out;
  out.raw(base::view_of(magic_of(identity.format)));
  out.u64(identity.node.value);
  out.u64(identity.incarnation.value);
  out.u32(base::crc32c(out.view()));
  return out.take();
}

base::Result<Identity> decode_identity(base::ByteView bytes) {
  return decode_identity_up_to(bytes, base::kFormatKnown);
}

base::Result<Identity> decode_identity_up_to(base::ByteView bytes, base::Format known) {
  if (newer(bytes, known))
    return base::make_error(base::Code::kNewerFormat,
                            "id: its format " + std::string(base::text_of(bytes.first(kMagicSize))) +
                                " is newer than " + magic_of(known) + ", the one this program knows");
  base::Reader in(bytes);
  Identity identity;
  identity.format = format_in(base::text_of(in.raw(kMagicSize)), known);
  identity.node = base::NodeId{in.u64()};
  identity.incarnation = base::Incarnation{in.u64()};
  const std::uint32_t crc = in.u32();
  if (!in.at_end() || identity.format == 0 || crc != base::crc32c(bytes.first(bytes.size() - 4)))
    return base::make_error(base::Code::kCorrupt, "id: not an id file");
  return identity;
}

}  // namespace node
