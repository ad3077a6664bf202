hql_test(cache COMPUTES SOURCES caches_test.cc command_test.cc locks_test.cc state_test.cc DEPS cache base
  SLOW State.WriteAfterASnapshot_)
target_compile_definitions(test_cache PRIVATE HQL_GOLDEN_DIR="tests/cache/golden")

# The other cases have no threads, and take minutes under the thread sanitizer.
if(HQL_SANITIZE STREQUAL "thread")
  hql_case_filter(filter state_test.cc "State.SnapshotReadElsewhere_;State.WriteAfterAReaderReleasedItsSnapshot_")
  hql_add_test(threads_cache COMMAND $<TARGET_FILE:test_cache> --gtest_brief=1 --gtest_filter=${filter} LABELS unit)
endif()
