// Reads the arguments of hql_remote() and of `hiqlite proxy`. Any thread.
#pragma once

#include "client/remote.h"

namespace ext {

// `addresses`: "https://host1:8200,host2:8200", also http://. `options`: JSON, may be empty (docs/guides/remote-clients.md).
// kArgument, kConfig (the file of `ca`). No error quotes a secret.
base::Result<client::RemoteSettings> read_remote(const std::string& addresses, const std::string& options);

}  // namespace ext
