# The fault test. scripts/soak runs its long form.
foreach(name three_nodes five_nodes)
  hql_python_test(faults_${name} SCRIPT test_faults.py ARGS ${name} LABELS cluster outside)
endforeach()
hql_python_test(faults_sightings SCRIPT test_sightings.py LABELS cluster)
