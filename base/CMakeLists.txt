hql_library(base SOURCES base64.cc bytes.cc check.cc checksum.cc code.cc env.cc error_bytes.cc fault.cc json.cc json_writer.cc log.cc percent.cc posix_env.cc
                         result.cc spare_room.cc spawn.cc thread_lane.cc utc_time.cc value.cc LIBS PkgConfig::SSL)
