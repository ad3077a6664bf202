# Real applications under `hiqlite run`. The soak scenes of the script become run_applications_soak (scripts/soak applications).
if(NOT HQL_SANITIZE)
  hql_python_test(run_applications SCRIPT run/test_applications.py LABELS cluster TIMEOUT 900)
endif()
