# The manual: its pages, and its examples against real nodes. They speak of build/release.
hql_python_test(docs_pages SCRIPT test_pages.py LABELS docs)
if(NOT HQL_SANITIZE)
  foreach(name examples reference)
    hql_python_test(docs_${name} SCRIPT test_${name}.py LABELS docs)
  endforeach()
  hql_python_test(docs_runbooks SCRIPT test_runbooks.py LABELS docs outside)  # their cluster has backups on S3
endif()
