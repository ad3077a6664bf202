hql_test(wal COMPUTES SOURCES crash_test.cc damage_test.cc disk_env.cc format_test.cc golden_test.cc log_test.cc model_test.cc posix_test.cc rot_test.cc unsynced_test.cc
  DEPS wal base
  SLOW CrashTest.EveryOperation_ LogModel.RandomHistories
  LARGE LogPosix.EntryOfOneGiB_ RotFuzz.OneBlock SubsetTest.AnySubset)
target_compile_definitions(test_wal PRIVATE HQL_GOLDEN_DIR="tests/wal/golden")
