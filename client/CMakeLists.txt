hql_library(client
  SOURCES
    client.cc exchange.cc in_process.cc lost_writes.cc older_node.cc remote.cc
    rpc/attached_call.cc rpc/call.cc rpc/kv_call.cc rpc/queries.cc rpc/turn_call.cc
  DEPS base cache kv net node exec)
