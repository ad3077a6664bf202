# Tests of the tree itself: rules that no compiler checks.
hql_python_test(tidy SCRIPT ../tidy.py LABELS house)
hql_python_test(tidy_rules SCRIPT tidy_test.py LABELS house)
hql_python_test(skips SCRIPT skip_test.py LABELS house)
hql_python_test(supervisor SCRIPT supervise_test.py LABELS house)
hql_python_test(rules SCRIPT rules_test.py LABELS house)
hql_python_test(guarantees SCRIPT guarantees_test.py LABELS house)
if(HQL_FUZZ)  # the preset clang
  hql_python_test(clang_format SCRIPT static_analysis.py ARGS format LABELS analysis)
  hql_python_test(clang_tidy SCRIPT static_analysis.py ARGS tidy LABELS analysis)
  hql_python_test(lint SCRIPT ../../scripts/lint.py LABELS analysis)
  hql_python_test(lint_rules SCRIPT lint_test.py LABELS analysis)
  hql_python_test(static_analysis SCRIPT static_analysis_test.py LABELS analysis)
  set_tests_properties(lint lint_rules PROPERTIES RESOURCE_LOCK linters)  # the first one installs them
  set_tests_properties(clang_tidy PROPERTIES PROCESSORS 2)
endif()
