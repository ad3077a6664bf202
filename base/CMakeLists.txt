# iconv is in glibc. Where the header of GNU libiconv comes first, as with conda's clang, it names the functions of that library instead.
include(CheckCXXSourceCompiles)
check_cxx_source_compiles("#include <iconv.h>\nint main() { return iconv_close(iconv_open(\"\", \"\")); }" HQL_ICONV_IN_LIBC)

hql_library(base
  SOURCES
    bytes.cc check.cc checksum.cc code.cc env.cc error_bytes.cc fault.cc log.cc result.cc thread_lane.cc value.cc
    os/descriptor_limit.cc os/descriptors.cc os/file_writers.cc os/memory_limit.cc os/mounts.cc os/named_file.cc os/output.cc os/posix_env.cc os/spare_room.cc os/spawn.cc
    text/base64.cc text/c_locale.cc text/json.cc text/json_writer.cc text/percent.cc text/text_reader.cc text/utc_time.cc text/utf8.cc
    text/error_text.cc text/json_place.cc text/repeated_keys.cc
  LIBS PkgConfig::SSL $<$<NOT:$<BOOL:${HQL_ICONV_IN_LIBC}>>:iconv>)

# A target of its own, so that only the server links libmsgpack.
hql_library(msgpack SOURCES text/msgpack_scan.cc text/msgpack_writer.cc DEPS base LIBS PkgConfig::MSGPACK)

include(build_commit.cmake)
