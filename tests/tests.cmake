# How a folder of tests/ declares its tests.
include(${CMAKE_CURRENT_LIST_DIR}/schedule.cmake)

# A test of plain scripts/check finds these first in its PATH, and they fail. So it cannot come to depend on them unnoticed.
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/not_in_plain_check)
foreach(program bun cargo chromedriver chromium deno gem go helm micromamba nginx node npm npx php pip pip3 promtool ruby rustc)
  file(CREATE_LINK ${CMAKE_SOURCE_DIR}/tests/house/not_in_plain_check ${CMAKE_BINARY_DIR}/not_in_plain_check/${program} SYMBOLIC)
endforeach()

# hql_add_test(<name> COMMAND ... [LABELS ...]): a ctest entry, under tests/house/supervise.py. Its timeout only catches a hang.
# The label `outside` puts it into `scripts/check all`, and `soak` into scripts/soak.
function(hql_add_test name)
  cmake_parse_arguments(ARG "" "" "COMMAND;LABELS" ${ARGN})
  set(timeout_s 1800)
  set(environment PLAIN_CHECK=set:1 PATH=path_list_prepend:${CMAKE_BINARY_DIR}/not_in_plain_check)
  if(ARG_LABELS MATCHES "outside|soak|analysis")  # these download, compile, or are long by nature
    set(timeout_s 14400)
    set(environment "")
  endif()
  add_test(NAME ${name} COMMAND /usr/bin/python3 -I -S ${CMAKE_SOURCE_DIR}/tests/house/supervise.py ${timeout_s} ${ARG_COMMAND})
  math(EXPR timeout_s "${timeout_s} + 300")  # the supervisor's comes first
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout_s} LABELS "${ARG_LABELS}" ENVIRONMENT_MODIFICATION "${environment}")
  hql_schedule(${name} ${ARG_LABELS})
endfunction()

# hql_test_library(<name> SOURCES ... DEPS ... [LIBS ...]): what several test binaries share, as the target hql_<name>.
function(hql_test_library name)
  hql_library(${name} TEST ${ARGN})
endfunction()

# hql_test(<folder> [COMPUTES] SOURCES ... DEPS ... [LABELS ...] [SOAK case ...]): the GoogleTest binary `test_<folder>`, one ctest
# entry of that name. Every one has the label `unit`. COMPUTES: the test code itself has long loops, such as a model.
# SOAK: with a sanitizer these cases are the entry `<folder>_soak`, which scripts/soak runs. Without one they run with the others.
function(hql_test folder)
  cmake_parse_arguments(ARG "COMPUTES" "" "SOURCES;DEPS;LIBS;LABELS;SOAK" ${ARGN})
  add_executable(test_${folder} ${ARG_SOURCES})
  foreach(dep ${ARG_DEPS})
    target_link_libraries(test_${folder} PRIVATE hql_${dep})
  endforeach()
  target_link_libraries(test_${folder} PRIVATE hql_support ${ARG_LIBS} GTest::gtest_main)
  set_target_properties(test_${folder} PROPERTIES HQL_TEST_CODE ON HQL_COMPUTES ${ARG_COMPUTES})
  if(NOT ARG_COMPUTES)
    hql_common_headers(test_${folder} hql_support)
  endif()
  hql_together(test_${folder})
  add_dependencies(unit_tests test_${folder})
  set(filter "")
  if(HQL_SANITIZE AND ARG_SOAK)
    list(JOIN ARG_SOAK ":" cases)
    set(filter --gtest_filter=-${cases})
    hql_add_test(${folder}_soak COMMAND $<TARGET_FILE:test_${folder}> --gtest_brief=1 --gtest_filter=${cases} LABELS soak)
  endif()
  hql_add_test(${folder} COMMAND $<TARGET_FILE:test_${folder}> --gtest_brief=1 ${filter} LABELS unit ${ARG_LABELS})
endfunction()

# hql_python_test(<name> SCRIPT file.py [ARGS ...] [LABELS ...]): a script run by Debian's python3 as a ctest entry. It finds the
# build through tests/house/hosts.py or tests/cluster/harness/. Exit status 77 means skipped.
function(hql_python_test name)
  cmake_parse_arguments(ARG "" "SCRIPT" "ARGS;LABELS" ${ARGN})
  # The scenes in `soak=` and in `outside=` (main() in tests/cluster/harness/) are tests of their own.
  if(NOT ARG_ARGS)
    file(STRINGS ${ARG_SCRIPT} kinds REGEX "^[^\"#]* (soak|outside)=")
    if(kinds MATCHES " soak=")
      hql_python_test(${name}_soak SCRIPT ${ARG_SCRIPT} ARGS --soak LABELS soak)
    endif()
    if(kinds MATCHES " outside=")
      hql_python_test(${name}_outside SCRIPT ${ARG_SCRIPT} ARGS --outside LABELS ${ARG_LABELS} outside)
    endif()
  endif()
  hql_add_test(${name} LABELS ${ARG_LABELS}
    COMMAND /usr/bin/python3 -X pycache_prefix=${CMAKE_BINARY_DIR}/pycache ${CMAKE_CURRENT_SOURCE_DIR}/${ARG_SCRIPT} ${ARG_ARGS})
  set_tests_properties(${name} PROPERTIES
    SKIP_RETURN_CODE 77
    ENVIRONMENT "HQL_BUILD=${CMAKE_BINARY_DIR};HQL_SANITIZE=${HQL_SANITIZE};HQL_SANITIZER_RUNTIME=${HQL_SANITIZER_RUNTIME}")
endfunction()
