hql_library(exec
  SOURCES confine.cc connection.cc copy.cc damage.cc executor.cc jail.cc jail_frames.cc jail_process.cc jailed.cc json.cc kv_file.cc leftovers.cc migrate.cc request.cc results.cc rows.cc sandbox.cc
          scratch.cc sql_outline.cc statements.cc submit.cc text_functions.cc transaction.cc
  DEPS base pages cache vfs node LIBS PkgConfig::SSL)
