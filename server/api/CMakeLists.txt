# The files of the dashboard as a C++ file. A target of its own: hql_library() reads its sources before this one is made.
file(GLOB dashboard CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/server/dashboard/*)
list(APPEND dashboard ${CMAKE_SOURCE_DIR}/docs/openapi.yaml)  # served as /openapi.yaml
set(dashboard_source ${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc)
add_custom_command(OUTPUT ${dashboard_source} COMMAND ${HQL_PYTHON} ${CMAKE_SOURCE_DIR}/scripts/embed.py ${dashboard_source} ${dashboard}
  DEPENDS ${CMAKE_SOURCE_DIR}/scripts/embed.py ${dashboard} VERBATIM)
add_library(hql_dashboard STATIC ${dashboard_source})
target_link_libraries(hql_dashboard PUBLIC hql_flags)

hql_library(api
  SOURCES
    admin/disk_use.cc admin/history.cc admin/metrics.cc admin/node_routes.cc admin/process.cc admin/vitals.cc admin/warnings.cc
    dashboard/dashboard.cc
    events/changes_route.cc events/event_stream.cc events/listeners.cc
    files/exports.cc files/file_api.cc files/file_call.cc files/gzip.cc files/imports.cc
    hrana/stand_in.cc
    hrana/api.cc hrana/body.cc hrana/requests.cc hrana/results.cc hrana/single_write.cc hrana/stream.cc
    parameters.cc
    rqlite/sql_api.cc rqlite/sql_body.cc rqlite/sql_results.cc rqlite/sql_time.cc
    sql/media_type.cc sql/sql_meter.cc sql/sql_options.cc sql/sql_output.cc
  DEPS client http sql changes exec transfer build_commit LIBS PkgConfig::ZLIB hql_dashboard)
