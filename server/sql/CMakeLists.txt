hql_library(sql SOURCES sql_connection.cc sql_router.cc sql_threads.cc sql_watch.cc DEPS exec node)
