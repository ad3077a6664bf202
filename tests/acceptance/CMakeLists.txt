# What a user types: sql/acceptance/*.sql through the stock shell, and a test of the runner.
hql_python_test(acceptance SCRIPT acceptance.py LABELS acceptance memory)
hql_python_test(attached_acceptance SCRIPT acceptance.py ARGS --attached LABELS acceptance)
hql_python_test(acceptance_runner SCRIPT runner_test.py LABELS house)
