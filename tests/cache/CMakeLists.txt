hql_test(cache COMPUTES SOURCES caches_test.cc command_test.cc locks_test.cc state_test.cc DEPS cache base
  SLOW State.WriteAfterASnapshot_)
target_compile_definitions(test_cache PRIVATE HQL_GOLDEN_DIR="tests/cache/golden")
