hql_library(net
  SOURCES accepting.cc address.cc certificate.cc client_socket.cc connection.cc connection_read.cc connection_write.cc connection_tls.cc crypto.cc descriptors.cc dialling.cc handshake.cc http_response.cc listener.cc
          local_client.cc local_server.cc local_wire.cc loop_lane.cc request_stream.cc stream.cc tcp_transport.cc tls_context.cc tls_errors.cc tls_stream.cc wire.cc
  DEPS base LIBS PkgConfig::UV PkgConfig::SSL hql_http_parser)
