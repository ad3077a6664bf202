hql_test(changes SOURCES differ_test.cc ../../vfs/sqlite_setup.cc DEPS changes LIBS PkgConfig::SQLITE
  SLOW Differ.RandomTransactions_)
