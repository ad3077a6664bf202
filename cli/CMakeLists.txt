# The command line is a host program: it links SQLite and loads the extension like any other (host.h).
add_executable(hiqlite main.cc backup_commands.cc backup_store.cc progress_line.cc restore_command.cc client_memory.cc client_stack.cc free_memory.cc host.cc migrate.cc proxy.cc proxy_client.cc proxy_nodes.cc proxy_stream.cc
  restart.cc run_requests.cc serve.cc client_commands.cc exec.cc exec_here.cc shell.cc config_commands.cc file_commands.cc node_files.cc)
target_link_libraries(hiqlite PRIVATE hql_flags hql_ext PkgConfig::SQLITE)
target_compile_definitions(hiqlite PRIVATE HQL_ARCHITECTURE="${CMAKE_LIBRARY_ARCHITECTURE}")
hql_common_headers(hiqlite hql_base)
hql_together(hiqlite)
hql_compile_quickly(hiqlite)
add_dependencies(hiqlite hiqlite_stub hiqlite_core)
