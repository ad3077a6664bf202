hql_test(exec
  SOURCES executor_test.cc golden_test.cc jail_frames_test.cc joined_list_test.cc json_test.cc kv_file_test.cc no_memory_test.cc request_test.cc sql_outline_test.cc statements_test.cc text_functions_test.cc unfinished_commit_test.cc
    ../vfs/sqlite_setup.cc
  DEPS shim_world exec LIBS PkgConfig::SQLITE
  SLOW TextFunctions.AnyValues_
  LARGE Request.TooManyValuesInAll_ TextFunctions.LongValues_)
target_compile_definitions(test_exec PRIVATE HQL_GOLDEN_DIR="tests/exec/golden")
