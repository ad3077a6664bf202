// See gzip.h.
#include "server/api/files/gzip.h"

#include <array>

namespace http {
namespace {

constexpr int kWithGzipHeader = 16;  // added to the bits of the window
constexpr int kMemoryLevel = 8;      // zlib's default

}  // namespace

Gzip::Gzip()
    : ready_(deflateInit2(&stream_, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + kWithGzipHeader, kMemoryLevel,
                          Z_DEFAULT_STRATEGY) == Z_OK) {}

Gzip::~Gzip() {
  if (ready_) deflateEnd(&stream_);
}

base::Result<std::string> Gzip::add(std::string_view part) {
  if (!ready_) return base::make_error(base::Code::kIo, "there is no memory to compress; ask without `compress`");
  stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(part.data()));
  stream_.avail_in = static_cast<uInt>(part.size());
  std::string out;
  std::array<char, std::size_t{16} << 10> buffer{};
  do {
    stream_.next_out = reinterpret_cast<Bytef*>(buffer.data());
    stream_.avail_out = static_cast<uInt>(buffer.size());
    deflate(&stream_, part.empty() ? Z_FINISH : Z_NO_FLUSH);  // cannot fail: it has all its memory
    out.append(buffer.data(), buffer.size() - stream_.avail_out);
  } while (stream_.avail_out == 0);
  return out;
}

}  // namespace http
