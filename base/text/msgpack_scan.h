// Parses MessagePack without building a tree: the parser calls a handler for each part, as base/text/json_scan.h does.
// For hostile input (R18): nothing recurses, and no announced length allocates memory. Any thread.
#pragma once

#include <string_view>

#include "base/result.h"
#include "base/text/json_scan.h"

namespace base {

// string() and key() get the exact bytes, which need not be UTF-8.
class MsgpackHandler : public JsonHandler {
 public:
  virtual bool binary(std::string_view bytes) = 0;
};

// `bytes` must be exactly one object, nested at most kJsonScanDepthMax levels deep.
// kArgument ("invalid MessagePack <what>, at byte 7: <why>"): it is not, or the handler has stopped the parser, or it has what SQLite
// cannot store: an extension type, an integer above 2^63 - 1, NaN, a key that is no str.
Status scan_msgpack(std::string_view bytes, std::string_view what, MsgpackHandler& handler);

}  // namespace base
