hql_library(base SOURCES bytes.cc check.cc checksum.cc code.cc env.cc error_bytes.cc fault.cc json.cc log.cc posix_env.cc
                         result.cc spare_room.cc spawn.cc thread_lane.cc value.cc)
