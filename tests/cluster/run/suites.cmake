# The test suites of CPython's sqlite3 and of sqlite-utils, on plain and on mapped files. The soak scene of the script becomes run_suites_soak
# (scripts/soak applications).
if(NOT HQL_SANITIZE)
  hql_python_test(run_suites SCRIPT run/test_suites.py LABELS cluster TIMEOUT 900)
endif()
