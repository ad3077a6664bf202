// The bytes of an Error, the same in a node's frames and on the local socket (docs/internals/formats.md, "Errors"). Any thread.
#pragma once

#include "base/bytes.h"
#include "base/result.h"

namespace base {

void write_error(Writer& out, const Error& error);
// A newer peer may send a code number that this version does not know. It is read as kInternal, with the peer's text.
Error read_error(Reader& in);

}  // namespace base
