hql_test(raft COMPUTES
  SOURCES clock_test.cc cluster.cc codec_test.cc random_test.cc rejection_test.cc status_test.cc transcript.cc
  DEPS raft base
  SLOW RandomSchedules.FaultsThenHealed_)
target_compile_definitions(test_raft PRIVATE HQL_GOLDEN_DIR="tests/raft/golden")
