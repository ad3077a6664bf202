// The service of a node (server/service/service.h) for processes of other hosts, which have no files of it (client/remote.h). Such a process asks for
// `GET /hiqlite` with `Upgrade: hiqlite/1`; behind the answer 101 its connection carries the frames of the local socket (formats.md, "Service").
// Who may do everything gets there, and gets everything but what needs the files. On the server's lane.
#pragma once

#include "server/http/request.h"
#include "server/service/service.h"

namespace server {

// What `service` refers to must outlive every connection of the server.
void accept_remote_client(const Service& service, const http::Request& request, const http::SharedAnswer& answer);

}  // namespace server
