hql_test(http
  SOURCES hrana_test.cc parts_test.cc server_test.cc sql_test.cc tls_test.cc users_test.cc ../vfs/sqlite_setup.cc
  DEPS api LIBS PkgConfig::SQLITE)
