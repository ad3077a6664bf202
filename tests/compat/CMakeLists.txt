# Data directories and backups that earlier releases wrote (golden/, made by write_fixtures.py).
hql_python_test(compat_stored_data SCRIPT test_stored_data.py LABELS cluster)
