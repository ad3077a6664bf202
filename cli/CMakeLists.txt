# The command line is a host program: it links SQLite and loads the extension like any other (host.h).
add_executable(hiqlite
    backup_commands.cc backup_store.cc client_commands.cc commands.cc config_commands.cc exec.cc exec_here.cc file_commands.cc host.cc main.cc
    command_words.cc default_database.cc migrate.cc node_files.cc progress_line.cc restore_command.cc shell.cc
    check/check.cc check/file_tracer.cc check/mount_uses.cc check/verdict.cc
    completion/completion.cc
    join/first_start.cc join/join_by_token.cc join/lasting_command.cc join/node_place.cc join/own_address.cc join/secret_command.cc
    join/settings_command.cc join/token_command.cc
    mount/connection.cc mount/database.cc mount/file_copy.cc mount/journal_file.cc mount/journal_mode.cc mount/local_view.cc
    mount/mount_namespace.cc mount/mount_process.cc mount/mounting.cc mount/replayer.cc mount/shared_index.cc mount/use_watch.cc mount/wal_mode.cc
    mount/call_filter.cc mount/interceptor.cc mount/program_memory.cc
    mount/files/bound_file.cc mount/files/covered_folder.cc mount/files/database_file.cc mount/files/database_handle.cc mount/files/file_locks.cc
    mount/files/member_node.cc mount/files/open_folders.cc mount/files/place.cc mount/files/plain_node.cc mount/files/requester.cc mount/files/virtual_place.cc
    ready/ready_check.cc
    proxy/proxy.cc proxy/proxy_client.cc proxy/proxy_nodes.cc proxy/proxy_stream.cc
    run/adoption.cc run/child.cc run/cluster_lock.cc run/leave_command.cc run/mapped_path.cc run/node_keeper.cc run/path_guard.cc run/preloading.cc
    run/database_listing.cc run/distant_reads.cc run/file_users.cc run/pending_imports.cc run/reset.cc
    run/program_file.cc run/program_notes.cc run/run_command.cc run/supervisor.cc run/watchdog.cc run/withheld_secrets.cc
    serve/claim.cc serve/client_memory.cc serve/client_stack.cc serve/free_memory.cc serve/restart.cc
    serve/run_requests.cc serve/serve.cc serve/systemd_unit.cc
    transfer/export_command.cc transfer/import_command.cc transfer/session.cc)
# Only the headers: the library is loaded on demand.
find_path(FUSE3_INCLUDE_DIR fuse3/fuse_lowlevel.h)
if(FUSE3_INCLUDE_DIR)
  target_sources(hiqlite PRIVATE mount/files/call.cc mount/files/file_system.cc mount/files/libfuse.cc)
  target_include_directories(hiqlite SYSTEM PRIVATE ${FUSE3_INCLUDE_DIR})
else()
  message(WARNING "`hiqlite run --mount` is left out. For it, install libfuse3-dev (Debian) or fuse3-devel (Fedora)")
  target_sources(hiqlite PRIVATE mount/files/no_libfuse.cc)
endif()
target_link_libraries(hiqlite PRIVATE hql_flags hql_ext hql_elf PkgConfig::SQLITE)
target_compile_definitions(hiqlite PRIVATE HQL_ARCHITECTURE="${CMAKE_LIBRARY_ARCHITECTURE}")
hql_common_headers(hiqlite hql_base)
hql_split_cold(hiqlite)
hql_together(hiqlite)
add_dependencies(hiqlite hiqlite_stub hiqlite_core hiqlite_preload)

# `hiqlite completion` prints the files that packages/CMakeLists.txt installs.
foreach(shell bash zsh fish)
  file(READ completion/hiqlite.${shell} ${shell}_script)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS completion/hiqlite.${shell})
endforeach()
file(CONFIGURE OUTPUT completion_scripts.cc @ONLY CONTENT [[
#include "cli/completion/scripts.h"
const char* const cli::kBashCompletion = R"script(@bash_script@)script";
const char* const cli::kZshCompletion = R"script(@zsh_script@)script";
const char* const cli::kFishCompletion = R"script(@fish_script@)script";
]])
target_sources(hiqlite PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/completion_scripts.cc)
