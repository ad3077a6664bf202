hql_library(client
  SOURCES
    rpc/attached_call.cc rpc/call.cc rpc/find_database.cc rpc/kv_call.cc rpc/status_reply.cc rpc/turn_call.cc rpc/wait_readable.cc
  DEPS base cache kv net node exec)
