hql_test(http
  SOURCES parts_test.cc server_test.cc tls_test.cc users_test.cc ../../vfs/sqlite_setup.cc
  DEPS api LIBS PkgConfig::SQLITE)
