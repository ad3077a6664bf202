hql_library(wal SOURCES batch.cc dump.cc format.cc format1.cc log.cc migration.cc open.cc recovery.cc replay.cc segment.cc DEPS base)
