# Power cuts under real processes. Only its test needs FUSE: without libfuse3-dev the test is skipped, or fails with CI=true.
pkg_check_modules(FUSE IMPORTED_TARGET fuse3)
if(FUSE_FOUND)
  add_executable(volatile_disk volatile_disk.c)
  target_link_libraries(volatile_disk PRIVATE hql_flags PkgConfig::FUSE)
endif()
add_library(no_sync MODULE no_sync.c)
set_target_properties(no_sync PROPERTIES PREFIX "" C_VISIBILITY_PRESET default)

hql_python_test(power SCRIPT test_power.py LABELS cluster)
