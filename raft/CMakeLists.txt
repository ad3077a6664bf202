hql_library(raft
  SOURCES conditional_commit.cc configuration.cc core.cc election.cc hard_state.cc log_cache.cc membership.cc message.cc
          mirror.cc read_index.cc ready.cc replication.cc snapshot.cc
  DEPS base)
