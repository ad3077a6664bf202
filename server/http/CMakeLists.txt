hql_library(http
  SOURCES
    admission.cc connection.cc copy_file.cc duration.cc outbox.cc parser.cc reply.cc reply_writer.cc routes.cc server.cc strangers.cc upload.cc
    auth/account.cc auth/caller.cc auth/login.cc auth/origin.cc auth/passwords.cc auth/session_routes.cc auth/sessions.cc auth/users.cc
    auth/users_file.cc
  DEPS base net node LIBS PkgConfig::UV hql_http_parser)
