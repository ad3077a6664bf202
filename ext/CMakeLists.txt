# libhiqlite.so (the stub that SQLite loads) and libhiqlite-core.so
# (everything else). Why there are two files: ARCHITECTURE 3.

hql_library(ext
  SOURCES
    answers.cc api_server.cc ask.cc attached_call.cc attached_owner.cc attached_writers.cc backup_functions.cc backup_restores.cc backup_schedule.cc
    backup_site.cc backup_verify.cc backups.cc backups_calls.cc backups_clock.cc backups_full.cc backups_status.cc cache_functions.cc call.cc
    caller.cc certificates.cc cluster_restore.cc data_dir_access.cc data_dir_lock.cc data_dir_place.cc entry.cc explain_writes.cc failed_commands.cc
    file_functions.cc find_config.cc functions.cc home.cc host.cc kv_call.cc kv_functions.cc kv_put.cc kv_set.cc lease_page.cc lifecycle.cc
    lock_functions.cc mark.cc member_functions.cc message_functions.cc misses.cc new_owner.cc node_functions.cc node_table.cc owned_node.cc
    query_connections.cc query_set.cc remote.cc remote_service.cc runtime.cc runtime_start.cc runtime_stop.cc secrets.cc service.cc sets.cc
    shared_service.cc single_copy.cc sql_function.cc start_room.cc status_json.cc status_reply.cc table_function.cc tickets.cc write_functions.cc
  DEPS changes backup http exec node net vfs wal raft pages cache base)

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
