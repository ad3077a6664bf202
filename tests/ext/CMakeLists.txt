# Tests of ext/: the loader in stock hosts (Python), and what can be tested in one process (GoogleTest).

hql_test(ext
  SOURCES golden_test.cc joining_random_test.cc joining_test.cc late_poll_test.cc lifecycle_test.cc misses_test.cc
    owned_node_test.cc single_copy_test.cc ../vfs/sqlite_setup.cc
  DEPS shim_world ext LIBS PkgConfig::SQLITE
  SLOW Joining.RandomTransactions_ LatePoll.AnswerAfterTheTimeout_)
target_compile_definitions(test_ext PRIVATE HQL_GOLDEN_DIR="tests/ext/golden")

add_executable(fake_host fake_host.c)
set_target_properties(fake_host PROPERTIES ENABLE_EXPORTS ON)
target_link_libraries(fake_host PRIVATE PkgConfig::SQLITE)

add_executable(probe_host probe_host.c)
add_library(probe_plain MODULE probe.c)
add_library(probe_forwarding MODULE probe.c ${CMAKE_SOURCE_DIR}/ext/loader/allocator.c)
foreach(target fake_host probe_host probe_plain probe_forwarding)
  target_compile_definitions(${target} PRIVATE _GNU_SOURCE)
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wshadow -fno-builtin)
endforeach()

add_dependencies(unit_tests fake_host probe_host probe_plain probe_forwarding)
