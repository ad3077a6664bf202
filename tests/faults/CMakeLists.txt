# The fault test. scripts/soak runs its long form.
foreach(name three_nodes five_nodes)
  hql_python_test(faults_${name} SCRIPT test_faults.py ARGS ${name} LABELS cluster outside)
endforeach()
hql_python_test(faults_sightings SCRIPT test_sightings.py LABELS cluster)
hql_python_test(faults_freshness SCRIPT test_freshness.py LABELS cluster)

# The same faults under real drivers. scripts/soak runs the scene all_drivers.
hql_python_test(faults_driver_rules SCRIPT test_driver_rules.py LABELS cluster)
if(NOT HQL_SANITIZE)
  hql_python_test(faults_drivers SCRIPT test_drivers.py ARGS python_and_node LABELS cluster outside)
  set_property(TEST faults_drivers PROPERTY REQUIRED_FILES
    ${CMAKE_SOURCE_DIR}/tests/faults/programs/with_sqlite3.py ${CMAKE_SOURCE_DIR}/tests/faults/programs/with_sqlalchemy.py)
endif()
