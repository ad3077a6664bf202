hql_test(kv COMPUTES SOURCES core_test.cc message_test.cc world.cc DEPS kv base
  SLOW KvCore.RandomFaults_
  LARGE KvCore.RestartWhileAnotherNodeIsAway_ KvCore.WeightOfAMember_)
target_compile_definitions(test_kv PRIVATE HQL_GOLDEN_DIR="tests/kv/golden")
