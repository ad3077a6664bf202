# libhiqlite: one target per folder, layers as in docs/internals/architecture.md (a folder links only lower rows).
cmake_minimum_required(VERSION 3.25)
include(packages/requirements.cmake)
hql_require_compiler()
project(libhiqlite VERSION 0.6.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 11)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

set(HQL_SANITIZE "" CACHE STRING "address | thread | (empty)")
option(HQL_FUZZ "build the fuzzers (clang)" OFF)
option(HQL_TESTS "build the tests and benchmarks; they need GoogleTest" OFF)
option(HQL_TOGETHER "unity build: compile several files of a folder as one" ON)
set(HQL_TOGETHER_KB 400 CACHE STRING "the most source code in one unit; less makes a rebuild shorter, and a build from nothing longer")
set(HQL_FOLDERS "" CACHE STRING "build only these folders (all when empty)")

# A build that asks for nothing else has the flags of the preset `release`.
foreach(language C CXX)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_${language}_FLAGS MATCHES "(^| )-O")
    string(STRIP "-O2 -g1 ${CMAKE_${language}_FLAGS}" CMAKE_${language}_FLAGS)
  endif()
endforeach()
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)  # libraries outside the system's folders are found after the installation too

hql_require_libraries()
find_package(Threads REQUIRED)
add_library(hql_http_parser INTERFACE)
target_link_libraries(hql_http_parser INTERFACE ${HTTP_PARSER})

# lld is faster, and any linker will do. The build id ties a stripped file to its debug symbols.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=lld HQL_LLD)
if(HQL_LLD)
  add_link_options(-fuse-ld=lld)
endif()
add_link_options(LINKER:--build-id=sha1)

# Checkouts in different folders share one compiler cache: ccache makes every path below the checkout relative (BASEDIR, NOHASHDIR). So no
# flag and no generated file may contain an absolute path of the checkout. ccache takes what is compiled with a precompiled header only with
# this sloppiness (nothing here uses __TIME__). DEPEND: it reads the compiler's list of includes instead of running the preprocessor.
find_program(CCACHE ccache)
if(CCACHE)
  set(launcher env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
      CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${launcher})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${launcher})
endif()
# File names in messages and debug information are relative to the checkout.
file(RELATIVE_PATH source_from_build ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR})
string(REGEX REPLACE "/$" "" source_from_build "${source_from_build}")
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(source_from_build)
  add_compile_options(-ffile-prefix-map=${source_from_build}/=)
endif()

# Flags that every target of ours gets; HQL_TEST_CODE is a property of test binaries. Programs have -fPIC as the libraries have: a precompiled header wants one set of flags.
add_library(hql_flags INTERFACE)
target_include_directories(hql_flags INTERFACE ${CMAKE_SOURCE_DIR})
target_compile_options(hql_flags INTERFACE -fPIC -Wall -Wextra -Wconversion -Wshadow -Wno-missing-field-initializers
                       $<$<COMPILE_LANGUAGE:CXX>:-Wnon-virtual-dtor> -fno-omit-frame-pointer)
set(is_test $<BOOL:$<TARGET_PROPERTY:HQL_TEST_CODE>>)
# Tests call optimized code, and are not optimized themselves unless they compute much (HQL_COMPUTES): that halves their time to compile.
target_compile_options(hql_flags INTERFACE $<${is_test}:$<IF:$<BOOL:$<TARGET_PROPERTY:HQL_COMPUTES>>,-O1,-O0>>)
target_link_libraries(hql_flags INTERFACE Threads::Threads ${CMAKE_DL_LIBS})
target_compile_definitions(hql_flags INTERFACE _GNU_SOURCE)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ collects no garbage below 512 MiB, which is less than the large units need anyway.
  target_compile_options(hql_flags INTERFACE --param=ggc-min-heapsize=524288)
  if(CMAKE_CXX_FLAGS MATCHES "-O2")
    # By default inlining may grow a unit by 40 %. g++ inlines the most useful calls first.
    target_compile_options(hql_flags INTERFACE --param=inline-unit-growth=5 --param=large-unit-insns=20000)
    # The processor reorders instructions itself, and identical functions only take room.
    target_compile_options(hql_flags INTERFACE -fno-schedule-insns2 -fno-ipa-icf)
  endif()
endif()
set(HQL_UNDEFINED -fsanitize=undefined -fno-sanitize-recover=undefined)
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  list(APPEND HQL_UNDEFINED -fno-sanitize=vptr,function -fsanitize-ignorelist=${source_from_build}/tests/support/sanitizer_ignore.txt)
endif()
if(HQL_SANITIZE STREQUAL "address")
  # Undefined behaviour is looked for in the product: in the files of GoogleTest it doubles the time to compile.
  target_compile_options(hql_flags INTERFACE -fsanitize=address "$<$<NOT:${is_test}>:${HQL_UNDEFINED}>")
  target_link_options(hql_flags INTERFACE -fsanitize=address,undefined)
elseif(HQL_SANITIZE STREQUAL "thread")
  target_compile_options(hql_flags INTERFACE -fsanitize=thread)
  target_link_options(hql_flags INTERFACE -fsanitize=thread)
endif()
# What a host program preloads in a sanitized build. Our own programs link the same shared library.
set(HQL_SANITIZER_RUNTIME "")
if(HQL_SANITIZE)
  target_compile_definitions(hql_flags INTERFACE HQL_SANITIZED)
  string(SUBSTRING ${HQL_SANITIZE} 0 1 letter)
  set(runtime_name lib${letter}san.so)
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    set(runtime_name libclang_rt.${letter}san-${CMAKE_SYSTEM_PROCESSOR}.so)
  endif()
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${runtime_name}
    OUTPUT_VARIABLE HQL_SANITIZER_RUNTIME OUTPUT_STRIP_TRAILING_WHITESPACE)
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    cmake_path(GET HQL_SANITIZER_RUNTIME PARENT_PATH runtime_folder)
    target_link_options(hql_flags INTERFACE -shared-libsan LINKER:-rpath,${runtime_folder})
  endif()
  if(HQL_SANITIZE STREQUAL "thread")
    string(APPEND HQL_SANITIZER_RUNTIME ":$<TARGET_FILE:hql_visible_close>")
  endif()
endif()
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  target_compile_options(hql_flags INTERFACE $<$<COMPILE_LANGUAGE:CXX>:-Wthread-safety -Werror=thread-safety -Wno-sign-conversion>
                         $<$<AND:$<COMPILE_LANGUAGE:CXX>,$<NOT:${is_test}>>:-Werror=reserved-identifier>)
endif()

# What most files include is compiled once, for the product by hql_base and for the tests by hql_support, and put before every file. Each file
# includes what it needs all the same: the clang build has no precompiled headers and fails where it does not.
set(HQL_COMMON_HEADERS
  <algorithm> <array> <atomic> <chrono> <condition_variable> <cstdint> <cstring> <deque> <functional> <map> <memory> <mutex> <optional> <set>
  <span> <string> <string_view> <utility> <variant> <vector> [["base/bytes.h"]] [["base/check.h"]]
  [["base/code.h"]] [["base/ids.h"]] [["base/result.h"]])
function(hql_common_headers target owner)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    return()
  elseif(target STREQUAL owner)
    target_precompile_headers(${target} PRIVATE ${HQL_COMMON_HEADERS} ${ARGN})
  else()
    target_precompile_headers(${target} REUSE_FROM ${owner})
  endif()
endfunction()

# The files that have planted bugs (base/planted_bug.h), or include a header that has some: sim_planted has others in their place.
set(HQL_PLANTED cache/caches.cc cache/locks.cc node/snapshot/catchup.cc node/session/time_entries.cc node/storage/data_dir.cc node/driver.cc node/forward/forward.cc node/inboxes.cc
    node/write/lease.cc node/write/lease_desk.cc node/write/lease_exchange.cc node/apply/ledger.cc node/cluster/lives.cc node/write/origins.cc node/storage/scrub.cc node/site.cc
    node/write/stuck_writers.cc node/storage/upkeep.cc raft/replication.cc raft/conditional_commit.cc raft/read_index.cc
    node/read/acknowledgements.cc node/read/freshness.cc node/read/lease_holders.cc node/read/read_lease.cc tests/sim/reader_work.cc
    node/read/lease_time.cc vfs/pipeline/pipeline.cc tests/sim/sim_kinds.cc)
list(TRANSFORM HQL_PLANTED PREPEND ${CMAKE_SOURCE_DIR}/)

# Unity build (HQL_TOGETHER): files of one target whose own names differ are compiled as one unit. Their headers are then read once, and
# their templates compiled once. CMake's own unity files have absolute paths, which would keep checkouts from sharing a compiler cache.
function(hql_together target)
  if(NOT HQL_TOGETHER)
    return()
  endif()
  get_target_property(others ${target} SOURCES)
  set(files ${others})
  set(sources "")
  list(FILTER files INCLUDE REGEX "\\.cc$")
  list(FILTER others EXCLUDE REGEX "\\.cc$")
  foreach(file ${files})
    cmake_path(ABSOLUTE_PATH file NORMALIZE)
    if(file IN_LIST HQL_PLANTED)
      list(APPEND planted ${file})
    else()
      list(APPEND sources ${file})
    endif()
  endforeach()
  execute_process(COMMAND ${HQL_PYTHON} -B ${CMAKE_SOURCE_DIR}/scripts/together.py ${CMAKE_CURRENT_BINARY_DIR}/${target}_unit ${HQL_TOGETHER_KB}
    ${sources} -- ${planted} OUTPUT_VARIABLE units OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" units "${units}")
  list(APPEND units ${others})
  set_target_properties(${target} PROPERTIES SOURCES "${units}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${sources} ${planted})  # a new name may part them
endfunction()

# Cold code runs seldom, or mostly waits for a disk, a socket or a library. It is compiled with -O1, in units of its own.
# Each word is a pattern for the start of a path. No commit, query or cache command may spend its time here.
set(HQL_COLD "cli/[^m]" cli/main cli/migrate cli/mount/mount server/backup/ server/service/backup/ server/start/ server/join/ server/cluster/ server/api/admin/ server/api/dashboard/ server/api/files/
    server/activity/ server/audit/ server/api_server server/new_owner server/owned_node server/service/status_json
    node/config/ node/cluster/bootstrap node/cluster/formation node/cluster/hello node/cluster/leader_requests node/cluster/member_order
    node/cluster/membership node/cluster/scaling node/cluster/takeover node/shutdown node/storage/format1 node/storage/held_data
    node/storage/identity node/storage/listed node/storage/meta node/storage/migration node/storage/recovery)
list(JOIN HQL_COLD "|" HQL_COLD)

# Moves the cold files of a target into the target <target>_cold. Other flags need other precompiled headers; hql_node_cold makes them.
function(hql_split_cold target)
  get_target_property(sources ${target} SOURCES)
  file(RELATIVE_PATH folder ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  set(cold "")
  foreach(file ${sources})
    if("${folder}/${file}" MATCHES "^(${HQL_COLD}).*\\.cc$")
      list(APPEND cold ${file})
    endif()
  endforeach()
  if(NOT cold OR NOT CMAKE_CXX_FLAGS MATCHES "-O2")
    return()
  endif()
  list(REMOVE_ITEM sources ${cold})
  list(APPEND sources $<TARGET_OBJECTS:${target}_cold>)
  set_target_properties(${target} PROPERTIES SOURCES "${sources}")
  add_library(${target}_cold OBJECT ${cold})
  target_include_directories(${target}_cold PRIVATE $<TARGET_PROPERTY:${target},INCLUDE_DIRECTORIES>)
  target_compile_definitions(${target}_cold PRIVATE $<TARGET_PROPERTY:${target},COMPILE_DEFINITIONS>)
  target_compile_options(${target}_cold PRIVATE $<TARGET_PROPERTY:${target},COMPILE_OPTIONS> -O1)
  hql_common_headers(${target}_cold hql_node_cold <filesystem> <nlohmann/json.hpp>)
  hql_together(${target}_cold)
endfunction()

# hql_library(<name> SOURCES a.cc ... DEPS base ... [LIBS ...]): the target hql_<name>. TEST: it is test code.
function(hql_library name)
  cmake_parse_arguments(ARG "TEST" "" "SOURCES;DEPS;LIBS" ${ARGN})
  add_library(hql_${name} STATIC ${ARG_SOURCES})
  set(flags hql_flags)
  set(headers hql_base)
  if(ARG_TEST)
    set(flags hql_support)
    set(headers hql_support)
    set_target_properties(hql_${name} PROPERTIES HQL_TEST_CODE ON)
  endif()
  target_link_libraries(hql_${name} PUBLIC ${flags} ${ARG_LIBS})
  foreach(dep ${ARG_DEPS})
    target_link_libraries(hql_${name} PUBLIC hql_${dep})
  endforeach()
  hql_common_headers(hql_${name} ${headers})
  hql_split_cold(hql_${name})
  hql_together(hql_${name})
endfunction()

enable_testing()
add_custom_target(unit_tests)
# Ninja starts the units in this order. With the largest first, no processor waits at the end.
set(folders base node server ext vfs exec cli client net raft wal kv cache pages)
if(HQL_TESTS)
  include(tests/tests.cmake)
  list(APPEND folders bench
       tests/support tests/base tests/raft tests/wal tests/pages tests/cache tests/kv tests/net tests/vfs tests/node tests/exec
       tests/server/http tests/server/api tests/server/backup tests/server/changes tests/server/cluster
       tests/sim tests/ext tests/cluster tests/compat tests/power tests/fuzz tests/machines)
endif()
foreach(folder ${folders})
  if(EXISTS ${CMAKE_SOURCE_DIR}/${folder}/CMakeLists.txt)
    if(HQL_FOLDERS STREQUAL "" OR folder IN_LIST HQL_FOLDERS)
      add_subdirectory(${folder})
    endif()
  endif()
endforeach()

# What a user installs; and with the programs that measure and simulate it.
add_custom_target(extension)
add_custom_target(product)
foreach(target hiqlite_stub hiqlite_core hiqlite_preload hiqlite hql_visible_close)
  if(TARGET ${target})
    add_dependencies(extension ${target})
  endif()
endforeach()
foreach(target extension hiqlite_bench sim)
  if(TARGET ${target})
    add_dependencies(product ${target})
  endif()
endforeach()

add_subdirectory(packages)
