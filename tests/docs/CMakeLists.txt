# The manual: its pages, and its examples against real nodes. They speak of build/release.
hql_python_test(docs_pages SCRIPT test_pages.py LABELS docs TIMEOUT 60)
if(NOT HQL_SANITIZE)
  foreach(name examples runbooks reference)
    hql_python_test(docs_${name} SCRIPT test_${name}.py LABELS docs TIMEOUT 900)
  endforeach()
endif()
