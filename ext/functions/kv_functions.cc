// hql_kv_put, hql_kv_get and hql_kv_del (sql.md, kv.md): the store that needs no leader. With a node in this
// process they go straight to it: a read of a key that is here takes no message, and no other thread.
#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "ext/functions/sql_function.h"
#include "kv/siblings.h"
#include "node/key_values.h"
#include "server/owned_node.h"
#include "server/service/kv_put.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;

// A zero byte divides a key from the version of a sibling.
Result<std::string> key_of(const Invocation& call) {
  auto key = call.text(0, "key");
  if (key && kv::is_sibling(*key)) key = base::make_error(Code::kArgument, "the key has a zero byte in it");
  return key;
}

// --- options -----------------------------------------------------------------------------------------------------------------

// The siblings in the option "replaces". Nothing: this is no list of them.
std::optional<std::vector<std::string>> versions_of(const base::Json& value) {
  std::vector<std::string> versions;
  if (!value.is_array() || value.size() > rpc::kReplacesMax) return {};
  for (const auto& item : value) {
    if (!item.is_string() || !rpc::is_version(item.get<std::string>())) return {};
    versions.push_back(item.get<std::string>());
  }
  return versions;
}

// `known`: those that the function has.
Result<rpc::KvRequest> options_of(const Invocation& call, int position, std::initializer_list<const char*> known) {
  rpc::KvRequest request;
  kv::Options& options = request.options;
  if (!call.has(position)) return request;
  HQL_ASSIGN(text, call.text(position, "options"));
  const auto wrong = [&](const std::string& why) {
    std::string names;
    for (const char* name : known) names += (names.empty() ? "" : ", ") + std::string(name);
    return base::make_error(Code::kArgument, std::string(call.name()) + ": options " + text + ": " + why +
                                                 "; expected a JSON object with some of: " + names);
  };
  HQL_ASSIGN(json, base::read_json(text, std::string(call.name()) + ": options"));
  if (!json.is_object()) return wrong("no JSON object");
  for (const auto& item : json.items()) {
    const std::string& name = item.key();
    const auto& value = item.value();
    if (std::none_of(known.begin(), known.end(), [&](const char* each) { return name == each; }))
      return wrong("there is no option \"" + name + "\"");
    if (name == "replaces") {
      request.replaces = versions_of(value);
      if (!request.replaces)
        return wrong("\"replaces\" is an array with versions from hql_kv_siblings(), at most " +
                     std::to_string(rpc::kReplacesMax));
      continue;
    }
    const bool is_time = name == "ttl_ms";
    const std::uint64_t most = is_time ? kv::kTtlMaxMs : kv::kCopiesMax;
    if (!value.is_number_unsigned() || value.get<std::uint64_t>() < 1 || value.get<std::uint64_t>() > most)
      return wrong("\"" + name + "\" is a whole number from 1 to " + std::to_string(most));
    const auto number = value.get<std::uint64_t>();
    if (is_time) {
      options.ttl_ms = number;
    } else {
      (name == "n" ? options.copies : name == "w" ? options.acks : options.reads) = static_cast<std::uint8_t>(number);
    }
  }
  // Who asks for one copy cannot want two acknowledgements; who says nothing of them gets what is possible.
  if (!json.contains("w")) options.acks = std::min(options.acks, options.copies);
  if (options.acks > options.copies || options.reads > options.copies)
    return wrong("\"w\" and \"r\" are at most \"n\", which is 3 if not given");
  return request;
}

// --- functions ---------------------------------------------------------------------------------------------------------------

Status store_entry(Invocation& call, const std::string& key, rpc::KvRequest request) {
  const auto owned = call.caller().target()->owned.lock();
  if (owned == nullptr) return call.give_number({.op = rpc::Op::kKvPut, .request = rpc::encode(request), .key = key});
  const auto future = std::make_shared<base::Future<Result<kv::Outcome>>>();
  const auto finish = [future](Result<kv::Outcome> outcome) { future->set(std::move(outcome)); };
  if (!owned->use([&](node::Node& node) { server::kv_put(node.key_values(), key, std::move(request), finish); }))
    return base::make_error(Code::kStopped, "the node was stopped; call hql_start() again");
  auto outcome = future->poll();  // without a look at the clock, when the store had it at hand
  if (!outcome) outcome = future->poll_until(base::now() + kv::kRequestTime + client::kGrace);
  if (!outcome) return base::make_error(Code::kUnknownOutcome, "the node did not answer in time");
  return *outcome ? call.give(1) : outcome->error();
}

// hql_kv_put(key, value[, options]) -> 1
Status fn_kv_put(Invocation& call) {
  HQL_ASSIGN(key, key_of(call));
  HQL_ASSIGN(value, call.value(1));
  if (base::is_null(value))
    return base::make_error(Code::kArgument,
                            "hql_kv_put: the value is NULL, which is what a missing key has; use hql_kv_del()");
  HQL_ASSIGN(request, options_of(call, 2, {"n", "w", "ttl_ms", "replaces"}));
  request.value = std::move(value);
  return store_entry(call, key, std::move(request));
}

// hql_kv_del(key[, options]) -> 1
Status fn_kv_del(Invocation& call) {
  HQL_ASSIGN(key, key_of(call));
  HQL_ASSIGN(request, options_of(call, 1, {"n", "w", "replaces"}));
  return store_entry(call, key, std::move(request));
}

// hql_kv_get(key[, options]) -> value; NULL: there is no such key
Status fn_kv_get(Invocation& call) {
  HQL_ASSIGN(key, key_of(call));
  HQL_ASSIGN(wanted, options_of(call, 1, {"n", "r"}));
  std::optional<kv::SharedEntry> here;
  if (const auto owned = call.caller().target()->owned.lock())
    owned->use([&](node::Node& node) { here = node.key_values().find_here(key, wanted.options); });
  if (here) return *here != nullptr ? call.give((*here)->value) : base::ok();
  HQL_ASSIGN(reply, call.target().ask({.op = rpc::Op::kKvGet, .request = rpc::encode(wanted), .key = key}));
  return call.give_or_fail(rpc::decode_value(reply));
}

constexpr SqlFunction kFunctions[] = {
    {"hql_kv_put", kActs, fn_kv_put, 2, 3, "key, value[, options]"},
    {"hql_kv_get", kReads, fn_kv_get, 1, 2, "key[, options]"},
    {"hql_kv_del", kActs, fn_kv_del, 1, 2, "key[, options]"},
};

}  // namespace

std::span<const SqlFunction> kv_functions() { return kFunctions; }

}  // namespace ext
