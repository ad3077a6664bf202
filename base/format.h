// Formats: one number for everything that nodes store and send (docs/internals/formats.md, "Format numbers"). Any thread.
#pragma once

#include <cstdint>

namespace base {

using Format = std::uint8_t;

// What a new cluster uses, and what a node understands that has not said more.
inline constexpr Format kFormatBase = 2;
// The newest format that this program understands.
inline constexpr Format kFormatKnown = 3;
// From this format on nodes hold read leases, and every node waits for their holders before it acknowledges a write.
inline constexpr Format kFormatReadLeases = 3;

// The id file, a hello and a configuration carry the cluster's format as their version. Format 2 has version 1 there.
constexpr std::uint8_t version_of(Format format) { return format == kFormatBase ? 1 : format; }
// 0: no format has this version.
constexpr Format format_of(std::uint8_t version) {
  if (version == 1) return kFormatBase;
  return version > kFormatBase ? version : 0;
}

}  // namespace base
