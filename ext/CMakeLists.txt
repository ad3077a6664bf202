# libhiqlite.so (the stub that SQLite loads) and libhiqlite-core.so
# (everything else). Why there are two files: ARCHITECTURE 3.

hql_library(ext
  SOURCES
    attached_owner.cc backup_functions.cc cache_functions.cc caller.cc entry.cc explain_writes.cc failed_commands.cc file_functions.cc functions.cc
    home.cc host.cc kv_functions.cc kv_set.cc lifecycle.cc lock_functions.cc member_functions.cc message_functions.cc misses.cc node_functions.cc
    node_table.cc query_connections.cc query_set.cc remote.cc runtime.cc runtime_start.cc runtime_stop.cc sets.cc single_copy.cc sql_function.cc
    table_function.cc tickets.cc write_functions.cc
  DEPS server)

# The core. The sanitizers' runtimes leave symbols for the program
# to define, so --no-undefined works only without sanitizers.
add_library(hiqlite_core MODULE core_entry.cc allocator.c)
set_source_files_properties(allocator.c PROPERTIES COMPILE_OPTIONS "-fno-builtin;-fno-sanitize=all")
set_target_properties(hiqlite_core PROPERTIES
  OUTPUT_NAME hiqlite-core
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/core.map)
target_link_libraries(hiqlite_core PRIVATE hql_ext)
target_link_options(hiqlite_core PRIVATE
  -static-libstdc++ -static-libgcc
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/core.map
  LINKER:--exclude-libs,ALL
  LINKER:-z,now LINKER:-z,relro LINKER:--as-needed
  LINKER:-z,nodelete)  # what is registered with SQLite stays registered, also when a later step of the load failed
if(HQL_SANITIZE STREQUAL "")
  target_link_options(hiqlite_core PRIVATE LINKER:--no-undefined)
endif()

# The stub: C, with no flags of ours except warnings, and never instrumented.
add_library(hiqlite_stub MODULE stub.c)
set_target_properties(hiqlite_stub PROPERTIES
  OUTPUT_NAME hiqlite
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/stub.map)
target_include_directories(hiqlite_stub PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(hiqlite_stub PRIVATE _GNU_SOURCE)
target_compile_options(hiqlite_stub PRIVATE -Wall -Wextra -Wconversion -Wshadow)
target_link_options(hiqlite_stub PRIVATE
  -fuse-ld=lld
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/stub.map
  LINKER:-z,now LINKER:-z,relro LINKER:--no-undefined)
