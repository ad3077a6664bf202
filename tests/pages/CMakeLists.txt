hql_test(pages
  SOURCES entries_test.cc golden_test.cc hostile_test.cc patch_test.cc sums_test.cc
  DEPS pages base)
target_compile_definitions(test_pages PRIVATE HQL_GOLDEN_DIR="tests/pages/golden")
