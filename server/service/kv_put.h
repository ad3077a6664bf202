// The key/value store as SQL functions and other processes ask for it, also with siblings (kv/siblings.h). Any thread.
#pragma once

#include <string>

#include "client/rpc/kv_call.h"
#include "node/key_values.h"
#include "server/service/service.h"

namespace server {

// `finish` as in node/key_values.h. With `replaces` the value becomes a sibling of those that stay, and is what hql_kv_get() gives.
void kv_put(node::KeyValues& store, const std::string& key, rpc::KvRequest request, kv::Finish finish);

// The operations kKvPut, kKvGet and kKvScan, for other processes.
void serve_kv(node::Node& node, rpc::Call call, Answered done);

}  // namespace server
