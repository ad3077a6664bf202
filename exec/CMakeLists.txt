hql_library(exec
  SOURCES
    connection.cc copy.cc application_code.cc damage.cc executor.cc joined_list.cc joining.cc json.cc kv_file.cc request.cc results.cc rows.cc scratch.cc
    statements.cc submit.cc transaction.cc
    extensions.cc
    migrations/migrate.cc migrations/migration_files.cc migrations/up_part.cc
    violations.cc
    vacuum.cc
    hiqlite_files/directory.cc hiqlite_files/formats.cc
    jail/jail.cc jail/jail_frames.cc jail/jail_process.cc jail/jailed.cc
    references/returned_values.cc
    sandbox/statistics.cc
    sandbox/confine.cc sandbox/interrupter.cc sandbox/leftovers.cc sandbox/sandbox.cc sandbox/sql_outline.cc sandbox/text_functions.cc
  DEPS base pages cache vfs node LIBS PkgConfig::SSL)

add_subdirectory(transfer)
