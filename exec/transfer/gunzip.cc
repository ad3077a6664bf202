// See gunzip.h.
#include "exec/transfer/gunzip.h"

#include <zlib.h>

#include <memory>

#include "exec/transfer/supervised.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kInflatedPart = std::size_t{256} << 10;
constexpr std::uint64_t kPreviewedMax = std::uint64_t{16} << 20;  // bytes of a partial preview

base::Error bad_gzip(const std::string& what) {
  return base::make_error(base::Code::kArgument, "the gzip file is " + what + "; copy or compress it again");
}

// A file may have several members, as `cat` and parallel compressors write them, and zeros after a member.
base::Status inflate_file(base::File& file, TextFile& unpacked, Preview preview, const Supervisor& supervisor) {
  constexpr int kOnlyGzip = 16;  // added to the bits of the window
  z_stream stream{};
  if (inflateInit2(&stream, MAX_WBITS + kOnlyGzip) != Z_OK)
    return base::make_error(base::Code::kIo, "there is no memory to unpack the file");
  const std::unique_ptr<z_stream, int (*)(z_stream*)> ending(&stream, inflateEnd);
  HQL_ASSIGN(size, file.size());
  const Clock clock(supervisor, 0);
  base::Bytes in(kInflatedPart);
  std::string out(kInflatedPart, '\0');
  int rc = Z_OK;
  for (std::uint64_t offset = 0; preview != Preview::kPartial || unpacked.size() < kPreviewedMax;) {
    HQL_TRY(clock.may_go_on());
    if (supervisor.progress) supervisor.progress("unpacking", offset, size);
    if (stream.avail_in == 0) {
      HQL_ASSIGN(count, file.read(offset, in));
      if (count == 0) break;  // a member's last bytes are its checksum, so no output of a whole file is pending
      offset += count;
      stream.next_in = reinterpret_cast<Bytef*>(in.data());
      stream.avail_in = static_cast<uInt>(count);
    }
    if (rc == Z_STREAM_END) {
      for (; stream.avail_in > 0 && *stream.next_in == 0; ++stream.next_in) --stream.avail_in;
      if (stream.avail_in == 0) continue;
      inflateReset(&stream);
    }
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    rc = inflate(&stream, Z_NO_FLUSH);
    if (rc != Z_OK && rc != Z_STREAM_END)
      return bad_gzip(std::string("damaged: ") + (stream.msg != nullptr ? stream.msg : zError(rc)));
    HQL_TRY(unpacked.add({out.data(), out.size() - stream.avail_out}));
    if (supervisor.unpacked_max != 0 && unpacked.size() > supervisor.unpacked_max)
      return base::make_error(base::Code::kTooLarge, "the unpacked file has more than " +
                                                         std::to_string(supervisor.unpacked_max) +
                                                         " bytes (`bytes` of the user); split it");
  }
  return rc == Z_STREAM_END || preview == Preview::kPartial ? base::ok() : bad_gzip("cut off");
}

}  // namespace

base::Result<std::string> gunzip(const std::string& path, TextFile&& unpacked, Preview preview,
                                 const Supervisor& supervisor) {
  if (path.empty()) return path;
  HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kReadOnly));
  base::Bytes magic(2);
  HQL_TRY(file->read(0, magic));
  if (base::text_of(magic) != "\x1f\x8b") return path;
  HQL_TRY(inflate_file(*file, unpacked, preview, supervisor));
  return unpacked.path();
}

}  // namespace exec::transfer
