// What SQL functions ask of the key/value store (node/key_values.h): as bytes for the process that owns the node, and the answers
// to them. Value types, any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/value.h"
#include "kv/request.h"

namespace rpc {

struct KvRequest {
  kv::Options options;
  std::optional<base::Value> value;  // of a put; nothing: removes the key
  // Versions of siblings (kv/siblings.h) that the value takes the place of; nothing: the key has no siblings.
  std::optional<std::vector<std::string>> replaces;
};
inline constexpr std::size_t kReplacesMax = 1000;
base::Error malformed_kv();  // kProtocol
bool is_version(const std::string& text);
base::Bytes encode(const KvRequest& request);
base::Result<KvRequest> decode_kv_request(base::ByteView bytes);  // kProtocol; hostile input (R18)

struct KvRow {
  std::string key;
  base::Value value;
  std::optional<std::int64_t> expires_in_ms;
  int copies = 0;
};
struct KvRows {
  std::vector<KvRow> rows;
  bool more = false;  // there are others behind the last one
};
base::Bytes encode(const KvRows& rows);
base::Result<KvRows> decode_kv_rows(base::ByteView bytes);  // kProtocol

}  // namespace rpc
