hql_test(changes COMPUTES SOURCES differ_test.cc ../../vfs/sqlite_setup.cc DEPS changes LIBS PkgConfig::SQLITE)
