# They are made of build/release.
if(CMAKE_BINARY_DIR STREQUAL "${CMAKE_SOURCE_DIR}/build/release")
  hql_python_test(packages SCRIPT run.py ARGS --built deb python npm LABELS hosts TIMEOUT 900)
  set_property(TEST packages APPEND PROPERTY ENVIRONMENT "HQL_HOSTS_CACHE=${CMAKE_BINARY_DIR}")
endif()
hql_python_test(packages_kubernetes SCRIPT kubernetes.py LABELS soak)
