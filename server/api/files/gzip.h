// Gzip: compresses one stream of bytes, part after part, in the format of the program `gzip` (RFC 1952). Any thread, one at a time.
#pragma once

#include <zlib.h>

#include <string>
#include <string_view>

#include "base/result.h"

namespace http {

class Gzip {
 public:
  Gzip();
  ~Gzip();
  Gzip(const Gzip&) = delete;
  Gzip& operator=(const Gzip&) = delete;

  // The compressed bytes that are ready after `part`; often none. An empty part ends the stream. kIo: zlib has no memory.
  base::Result<std::string> add(std::string_view part);

 private:
  z_stream stream_{};
  const bool ready_;
};

}  // namespace http
