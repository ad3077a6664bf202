# libhiqlite.so (the stub that SQLite loads) and libhiqlite-core.so
# (everything else). Why there are two files: ARCHITECTURE 3.

hql_library(ext
  SOURCES
    attached_owner.cc home.cc lifecycle.cc node_table.cc owner_line.cc remote_settings.cc runtime.cc runtime_start.cc runtime_stop.cc
    functions/backup_functions.cc functions/cache_functions.cc functions/caller.cc functions/explain_writes.cc functions/failed_commands.cc
    functions/clear_counters.cc functions/access.cc
    functions/file_functions.cc functions/functions.cc functions/kv_functions.cc functions/kv_set.cc functions/lock_functions.cc
    functions/config_functions.cc functions/member_functions.cc functions/message_functions.cc functions/misses.cc functions/node_functions.cc functions/query_connections.cc
    functions/query_set.cc functions/sets.cc functions/sql_function.cc functions/table_function.cc functions/tickets.cc functions/write_functions.cc
    loader/entry.cc loader/host.cc loader/single_copy.cc
  DEPS server)

# The core. The sanitizers' runtimes leave symbols for the program
# to define, so --no-undefined works only without sanitizers.
add_library(hiqlite_core MODULE loader/core_entry.cc loader/allocator.c)
set_source_files_properties(loader/allocator.c PROPERTIES COMPILE_OPTIONS "-fno-builtin;-fno-sanitize=all")
set_target_properties(hiqlite_core PROPERTIES
  OUTPUT_NAME hiqlite-core
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/loader/core.map)
target_link_libraries(hiqlite_core PRIVATE hql_ext)
target_link_options(hiqlite_core PRIVATE
  -static-libstdc++ -static-libgcc
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/loader/core.map
  LINKER:--exclude-libs,ALL
  LINKER:-z,now LINKER:-z,relro LINKER:--as-needed
  LINKER:-z,nodelete)  # what is registered with SQLite stays registered, also when a later step of the load failed
if(HQL_SANITIZE STREQUAL "")
  target_link_options(hiqlite_core PRIVATE LINKER:--no-undefined)
endif()

# The stub: C, with no flags of ours except warnings, and never instrumented.
add_library(hiqlite_stub MODULE loader/stub.c)
set_target_properties(hiqlite_stub PROPERTIES
  OUTPUT_NAME hiqlite
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/loader/stub.map)
target_include_directories(hiqlite_stub PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(hiqlite_stub PRIVATE ${CMAKE_DL_LIBS})
target_compile_definitions(hiqlite_stub PRIVATE _GNU_SOURCE)
target_compile_options(hiqlite_stub PRIVATE -Wall -Wextra -Wconversion -Wshadow)
target_link_options(hiqlite_stub PRIVATE
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/loader/stub.map
  LINKER:-z,now LINKER:-z,relro LINKER:--no-undefined)

add_library(hql_elf STATIC preload/image.c preload/sqlite_finder.c)
target_include_directories(hql_elf PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(hql_elf PRIVATE _GNU_SOURCE)
target_compile_options(hql_elf PRIVATE -fPIC -O2 -Wall -Wextra -Wconversion -Wshadow)

# What `hiqlite run` preloads into a program: C like the stub. It is always optimized, because its dlopen() must end in a tail call.
add_library(hiqlite_preload MODULE preload/folders.c preload/preload.c preload/settings.c preload/stand_in.c)
set_target_properties(hiqlite_preload PROPERTIES OUTPUT_NAME hiqlite-preload)
target_include_directories(hiqlite_preload PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(hiqlite_preload PRIVATE hql_elf Threads::Threads ${CMAKE_DL_LIBS})
target_compile_definitions(hiqlite_preload PRIVATE _GNU_SOURCE)
target_compile_options(hiqlite_preload PRIVATE -Wall -Wextra -Wconversion -Wshadow -O2 -foptimize-sibling-calls)
target_link_options(hiqlite_preload PRIVATE LINKER:-z,now LINKER:-z,relro LINKER:--no-undefined)
