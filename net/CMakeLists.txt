hql_library(net
  SOURCES
    acceptor.cc address.cc client_socket.cc crypto.cc http_client.cc http_response.cc listener.cc loop_lane.cc stream.cc
    local/local_client.cc local/local_server.cc local/local_wire.cc local/request_stream.cc
    peer/accepting.cc peer/call.cc peer/connection.cc peer/connection_read.cc peer/connection_tls.cc peer/connection_write.cc peer/dialling.cc peer/handshake.cc
    peer/tcp_transport.cc peer/wire.cc
    tls/certificate.cc tls/tls_context.cc tls/tls_errors.cc tls/tls_stream.cc
  DEPS base LIBS PkgConfig::UV PkgConfig::SSL hql_http_parser)
# libcurl is loaded when it is needed (http_client.cc): only its header is used.
target_include_directories(hql_net PRIVATE ${CURL_INCLUDE_DIRS})
