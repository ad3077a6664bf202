# The files of the dashboard as a C++ file. A target of its own: hql_library() reads its sources before this one is made.
file(GLOB dashboard CONFIGURE_DEPENDS dashboard/*)
list(APPEND dashboard ${CMAKE_SOURCE_DIR}/docs/openapi.yaml)  # served as /openapi.yaml
set(dashboard_source ${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc)
add_custom_command(OUTPUT ${dashboard_source} COMMAND ${HQL_PYTHON} ${CMAKE_SOURCE_DIR}/scripts/embed.py ${dashboard_source} ${dashboard}
  DEPENDS ${CMAKE_SOURCE_DIR}/scripts/embed.py ${dashboard} VERBATIM)
add_library(hql_dashboard STATIC ${dashboard_source})
target_link_libraries(hql_dashboard PUBLIC hql_flags)

hql_library(http
  SOURCES account.cc admission.cc caller.cc connection.cc copy_file.cc dashboard.cc disk_use.cc duration.cc file_tables.cc gzip.cc history.cc listeners.cc
          login.cc metrics.cc node_routes.cc origin.cc outbox.cc parser.cc passwords.cc process.cc reply.cc reply_writer.cc routes.cc
          server.cc session_routes.cc sessions.cc sql_api.cc sql_body.cc sql_connection.cc sql_files.cc sql_meter.cc sql_options.cc sql_output.cc
          sql_results.cc sql_threads.cc sql_time.cc sql_watch.cc strangers.cc upload.cc users.cc users_file.cc vitals.cc
          hrana/api.cc hrana/body.cc hrana/requests.cc hrana/results.cc hrana/single_write.cc hrana/stream.cc
  DEPS base pages net vfs node exec LIBS PkgConfig::UV PkgConfig::ZLIB hql_http_parser hql_dashboard)
