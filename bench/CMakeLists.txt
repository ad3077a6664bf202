# Host programs: they link SQLite and load the extension.
add_executable(hiqlite_bench bench.cc)
target_link_libraries(hiqlite_bench PRIVATE hql_flags PkgConfig::SQLITE)
add_dependencies(hiqlite_bench hiqlite_stub hiqlite_core)

# What the machine allows; it needs neither the extension nor a cluster.
add_executable(hiqlite_floor floor.cc)
target_link_libraries(hiqlite_floor PRIVATE hql_flags PkgConfig::SQLITE)

# loopback.py builds these programs itself, because they measure older builds too. Here they get the compiler's warnings.
add_library(bench_programs OBJECT relay.cc load.h load_http.cc load_sql.cc)
target_link_libraries(bench_programs PRIVATE hql_flags PkgConfig::SQLITE)
