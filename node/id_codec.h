// The ids of entries and requests, as files and frames store them: each field is a little-endian u64. Any thread.
#pragma once

#include "base/bytes.h"
#include "base/ids.h"

namespace node {

inline void write_log_id(base::Writer& out, base::LogId id) {
  out.u64(id.term.value);
  out.u64(id.index.value);
}
inline base::LogId read_log_id(base::Reader& in) {
  const base::Term term{in.u64()};
  return {term, base::Index{in.u64()}};
}

inline void write_origin(base::Writer& out, const base::Origin& origin) {
  out.u64(origin.incarnation.value);
  out.u64(origin.boot);
  out.u64(origin.sequence);
}
inline base::Origin read_origin(base::Reader& in) {
  base::Origin origin;
  origin.incarnation = base::Incarnation{in.u64()};
  origin.boot = in.u64();
  origin.sequence = in.u64();
  return origin;
}

}  // namespace node
