hql_test(kv COMPUTES SOURCES core_test.cc message_test.cc world.cc DEPS kv base)
target_compile_definitions(test_kv PRIVATE HQL_GOLDEN_DIR="tests/kv/golden")
