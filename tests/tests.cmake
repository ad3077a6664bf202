# How a folder of tests/ declares its tests.

# hql_test_library(<name> SOURCES ... DEPS ... [LIBS ...]): what several test binaries share, as the target hql_<name>.
function(hql_test_library name)
  hql_library(${name} TEST ${ARGN})
endfunction()

# hql_test(<folder> [COMPUTES] SOURCES ... DEPS ... [LABELS ...] [TIMEOUT s] [SOAK case ...]): the GoogleTest binary `test_<folder>`, one ctest
# entry of that name. Every one has the label `unit`. COMPUTES: the test code itself has long loops, such as a model.
# SOAK: with a sanitizer these cases are the entry `<folder>_soak`, which scripts/soak runs. Without one they run with the others.
function(hql_test folder)
  cmake_parse_arguments(ARG "COMPUTES" "TIMEOUT" "SOURCES;DEPS;LIBS;LABELS;SOAK" ${ARGN})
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
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 900)  # a guard against a hang: the longest take a minute and a half with a sanitizer on two busy cores
  endif()
  set(filter "")
  if(HQL_SANITIZE AND ARG_SOAK)
    list(JOIN ARG_SOAK ":" cases)
    set(filter --gtest_filter=-${cases})
    add_test(NAME ${folder}_soak COMMAND test_${folder} --gtest_brief=1 --gtest_filter=${cases})
    set_tests_properties(${folder}_soak PROPERTIES TIMEOUT 3600 LABELS soak PROCESSORS 2)
  endif()
  add_test(NAME ${folder} COMMAND test_${folder} --gtest_brief=1 ${filter})
  set_tests_properties(${folder} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS "unit;${ARG_LABELS}" PROCESSORS 2)
endfunction()

# hql_python_test(<name> SCRIPT file.py [ARGS ...] [LABELS ...] [TIMEOUT s]): a script run by Debian's python3 as a ctest entry. It finds the
# build through tests/house/hosts.py or tests/cluster/harness/. Exit status 77 means skipped.
function(hql_python_test name)
  cmake_parse_arguments(ARG "" "SCRIPT;TIMEOUT" "ARGS;LABELS" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  # The long scenes of a script (`soak=` in tests/cluster/harness/) are a test of their own.
  file(STRINGS ${ARG_SCRIPT} long_scenes REGEX " soak=\\(")
  if(long_scenes AND NOT ARG_ARGS)
    hql_python_test(${name}_soak SCRIPT ${ARG_SCRIPT} ARGS --soak LABELS soak TIMEOUT 1800)
  endif()
  add_test(NAME ${name} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${ARG_SCRIPT} ${ARG_ARGS})
  set_tests_properties(${name} PROPERTIES
    TIMEOUT ${ARG_TIMEOUT}
    SKIP_RETURN_CODE 77
    LABELS "${ARG_LABELS}"
    ENVIRONMENT "HQL_BUILD=${CMAKE_BINARY_DIR};HQL_SANITIZE=${HQL_SANITIZE};HQL_SANITIZER_RUNTIME=${HQL_SANITIZER_RUNTIME}")
endfunction()
