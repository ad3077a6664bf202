# The shared state: caches, counters, locks, messages. Its commands come from the log.
hql_library(cache SOURCES caches.cc command.cc counters.cc joined.cc locks.cc removals.cc saved.cc state.cc table.cc topics.cc withheld.cc DEPS base LIBS PkgConfig::ZSTD)
