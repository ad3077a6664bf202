hql_test(net
  SOURCES attack_test.cc golden_test.cc handshake_test.cc http_response_test.cc local_test.cc loop_lane_test.cc tcp_transport_test.cc tls_test.cc wire_test.cc
  DEPS net base
  SLOW Flip.OneBitAnywhere_
  LARGE TcpTransport.FrameThatTakesLongerThanTheDeadTime_)
set_tests_properties(net PROPERTIES COST 20)
target_compile_definitions(test_net PRIVATE HQL_GOLDEN_DIR="tests/net/golden")
