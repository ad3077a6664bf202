# The entries of ctest. pytest finds the Python tests itself (pytest.ini).
include(${CMAKE_CURRENT_LIST_DIR}/unit_tests.cmake)

# A Python test without outside judges finds these first in its PATH, and they fail. So it cannot come to depend on them unnoticed.
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/not_in_plain_check)
foreach(program bun cargo chromedriver chromium deno gem go helm micromamba nginx node npm npx php pip pip3 promtool ruby rustc)
  file(CREATE_LINK ${CMAKE_SOURCE_DIR}/tests/house/not_in_plain_check ${CMAKE_BINARY_DIR}/not_in_plain_check/${program} SYMBOLIC)
endforeach()

# hql_add_test(<name> COMMAND ... [LABELS ...]): a ctest entry, under tests/house/supervise.py. Its timeout only catches a hang.
# The label `slow` puts it into `scripts/check all`, and `soak` into scripts/soak. With `slow` and `gate`, the gate of .ci/run has it.
function(hql_add_test name)
  cmake_parse_arguments(ARG "" "" "COMMAND;LABELS" ${ARGN})
  set(timeout_s 1800)
  if("soak" IN_LIST ARG_LABELS OR "python" IN_LIST ARG_LABELS)  # each Python test has a timeout of its own
    set(timeout_s 86400)
  endif()
  add_test(NAME ${name} COMMAND /usr/bin/python3 -I -S ${CMAKE_SOURCE_DIR}/tests/house/supervise.py ${timeout_s} ${ARG_COMMAND})
  math(EXPR timeout_s "${timeout_s} + 300")  # the supervisor's comes first
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout_s} LABELS "${ARG_LABELS}")
endfunction()

# hql_test_library(<name> SOURCES ... DEPS ... [LIBS ...]): what several test binaries share, as the target hql_<name>.
function(hql_test_library name)
  hql_library(${name} TEST ${ARGN})
endfunction()

# What tests/conftest.py must know of this build.
file(GENERATE OUTPUT ${CMAKE_BINARY_DIR}/tests.env CONTENT "HQL_SANITIZE=${HQL_SANITIZE}\nHQL_SANITIZER_RUNTIME=${HQL_SANITIZER_RUNTIME}\n")

# hql_pytest(<name> <label> <markers> [arguments of pytest]). The scripts call pytest themselves, because ctest would hide its progress.
function(hql_pytest name label markers)
  hql_add_test(${name} COMMAND ${CMAKE_SOURCE_DIR}/scripts/pytest -m "${markers}" ${ARGN} LABELS python ${label})
  set_tests_properties(${name} PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} ENVIRONMENT HQL_BUILD=${CMAKE_BINARY_DIR} RUN_SERIAL ON)
endfunction()

if(HQL_SANITIZE STREQUAL "address")
  hql_pytest(python_memory memory "memory and not soak" -n 4)
  hql_pytest(python_analysis analysis "analysis" -n 2)
elseif(HQL_SANITIZE STREQUAL "thread")
  hql_pytest(threads threads "threads and not soak" -n 4)
else()
  hql_pytest(python "" "not slow and not outside and not soak and not analysis" -n 8)
  hql_pytest(python_slow slow "slow and not outside and not soak" -n 8)
  hql_pytest(python_attached slow "not soak" --attached -n 8)
  hql_pytest(python_outside outside "outside and not soak and not previous" -n 4)
  hql_pytest(python_soak soak "soak")
endif()
