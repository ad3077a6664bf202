hql_test(api SOURCES hrana_test.cc sql_test.cc ../../vfs/sqlite_setup.cc DEPS api LIBS PkgConfig::SQLITE)
