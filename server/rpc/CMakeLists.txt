hql_library(rpc
  SOURCES
    attached_call.cc call.cc find_database.cc kv_call.cc status_reply.cc turn_call.cc wait_readable.cc
  DEPS base cache kv node exec)
