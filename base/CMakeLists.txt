hql_library(base
  SOURCES
    bytes.cc check.cc checksum.cc code.cc env.cc error_bytes.cc fault.cc log.cc result.cc thread_lane.cc value.cc
    os/descriptors.cc os/posix_env.cc os/spare_room.cc os/spawn.cc
    text/base64.cc text/c_locale.cc text/json.cc text/json_writer.cc text/percent.cc text/text_reader.cc text/utc_time.cc text/utf8.cc
  LIBS PkgConfig::SSL)

# A target of its own, so that only the server links libmsgpack.
hql_library(msgpack SOURCES text/msgpack_scan.cc text/msgpack_writer.cc DEPS base LIBS PkgConfig::MSGPACK)

include(build_commit.cmake)
