hql_test(steward SOURCES judgements_test.cc ownership_test.cc settings_test.cc ../../vfs/sqlite_setup.cc DEPS server LIBS PkgConfig::SQLITE)
