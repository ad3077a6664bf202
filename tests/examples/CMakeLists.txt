# What a user builds from: the installed C header with its example, and copies of the source that name their commit.
if(NOT HQL_SANITIZE)
  hql_python_test(example_c SCRIPT test_c.py LABELS cluster)
endif()
hql_python_test(build_commit SCRIPT test_build_commit.py LABELS cluster)
