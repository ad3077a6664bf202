# Data directories and backups that earlier releases wrote (golden/, made by write_fixtures.py).
hql_python_test(compat_stored_data SCRIPT test_stored_data.py LABELS cluster)

foreach(fixture format1-one-stopped format1-three-stopped)
  file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_SOURCE_DIR}/golden/${fixture}.tar.xz DESTINATION ${CMAKE_CURRENT_BINARY_DIR}/${fixture})
endforeach()
hql_test(compat SOURCES migration_test.cc DEPS simseams node base)
file(RELATIVE_PATH fixtures ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR})
target_compile_definitions(test_compat PRIVATE HQL_FIXTURES_DIR="${fixtures}")

# What may only grow: the golden files of all formats, and the public surface.
hql_python_test(compat_golden_files SCRIPT test_golden_files.py LABELS house)
hql_python_test(compat_surface SCRIPT test_surface.py LABELS cluster)

# Releases: their numbers, their builds, and the tests of the previous one.
hql_python_test(compat_versions SCRIPT test_versions.py LABELS house)
hql_python_test(compat_build_release SCRIPT test_build_release.py LABELS house)
hql_python_test(compat_previous_tests SCRIPT test_previous_tests.py LABELS house)
