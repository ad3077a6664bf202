add_executable(flooder harness/flooder.c)
target_link_libraries(flooder PRIVATE hql_flags)
add_dependencies(unit_tests flooder)

# The same tests of SQL behaviour once more, with every host attached to its node (attaching.c).
add_library(attaching MODULE harness/attaching.c)
target_compile_definitions(attaching PRIVATE _GNU_SOURCE PROGRAM="${CMAKE_BINARY_DIR}/bin/hiqlite" EXTENSION="${CMAKE_BINARY_DIR}/lib/libhiqlite")
target_compile_options(attaching PRIVATE -Wall -Wextra -Wshadow)
add_dependencies(unit_tests attaching)

# mount/programs/sql_lines.c is no target: its test links it statically, and so also runs on an unpacked release.
