// hql_kv_put, hql_kv_get, hql_kv_del and the set hql_kv_scan (sql.md, kv.md): the store that needs no leader. With a node in this
// process they go straight to it: a read of a key that is here takes no message, and no other thread.
#include "ext/functions/kv_functions.h"

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "ext/functions/caller.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "kv/siblings.h"
#include "node/key_values.h"
#include "server/owned_node.h"
#include "server/service/kv_put.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr std::uint32_t kAnswerMs = kv::kRequestTime / base::kMillisecond;
constexpr base::Micros kGrace = 10 * base::kSecond;  // if there is no answer even then, the loop hangs

// A zero byte divides a key from the version of a sibling.
Result<std::string> key_of(const Arguments& arguments) {
  HQL_ASSIGN(key, arguments.text(0, "key"));
  if (kv::is_sibling(key)) return base::make_error(Code::kArgument, "the key has a zero byte in it");
  return std::move(key);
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
Result<rpc::KvRequest> options_of(const Arguments& arguments, int position, const char* function,
                                  std::initializer_list<const char*> known) {
  rpc::KvRequest request;
  kv::Options& options = request.options;
  if (!arguments.has(position)) return request;
  HQL_ASSIGN(text, arguments.text(position, "options"));
  const auto wrong = [&](const std::string& why) {
    std::string names;
    for (const char* name : known) names += (names.empty() ? "" : ", ") + std::string(name);
    return base::make_error(Code::kArgument, std::string(function) + ": options " + text + ": " + why +
                                                 "; expected a JSON object with some of: " + names);
  };
  HQL_ASSIGN(json, base::read_json(text, std::string(function) + ": options"));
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

// --- a node of this process --------------------------------------------------------------------------------------------------

// `begin` gives the store a request with the callback. Waits for its answer.
template <class Begin>
Result<kv::Outcome> ask_here(server::OwnedNode& owned, Begin begin) {
  const auto future = std::make_shared<base::Future<Result<kv::Outcome>>>();
  const auto finish = [future](Result<kv::Outcome> outcome) { future->set(std::move(outcome)); };
  if (!owned.use([&](node::Node& node) { begin(node.key_values(), finish); }))
    return base::make_error(Code::kStopped, "the node was stopped; call hql_start() again");
  auto outcome = future->poll();  // without a look at the clock, when the store had it at hand
  if (!outcome) outcome = future->poll_until(base::now() + kv::kRequestTime + kGrace);
  if (!outcome) return base::make_error(Code::kUnknownOutcome, "the node did not answer in time");
  return std::move(*outcome);
}

Status store_entry(Caller& caller, const std::string& key, rpc::KvRequest request) {
  HQL_ASSIGN(owned, caller.node());
  if (owned == nullptr) {
    const rpc::Call request_there{.op = rpc::Op::kKvPut, .request = rpc::encode(request), .key = key};
    const auto reply = call(caller.db(), request_there, kAnswerMs);
    return reply ? Status() : Status(reply.error());
  }
  const auto outcome = ask_here(*owned, [&](node::KeyValues& store, const kv::Finish& finish) {
    server::kv_put(store, key, std::move(request), finish);
  });
  return outcome ? Status() : Status(outcome.error());
}

// --- functions ---------------------------------------------------------------------------------------------------------------

// hql_kv_put(key, value[, options]) -> 1
void fn_kv_put(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_kv_put", count, values);
    HQL_TRY(arguments.expect(2, 3, "hql_kv_put(key, value[, options])"));
    HQL_ASSIGN(key, key_of(arguments));
    HQL_ASSIGN(value, arguments.value(1));
    if (base::is_null(value))
      return base::make_error(Code::kArgument,
                              "hql_kv_put: the value is NULL, which is what a missing key has; use hql_kv_del()");
    HQL_ASSIGN(request, options_of(arguments, 2, "hql_kv_put", {"n", "w", "ttl_ms", "replaces"}));
    request.value = std::move(value);
    HQL_TRY(store_entry(Caller::of(context), key, std::move(request)));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_kv_del(key[, options]) -> 1
void fn_kv_del(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_kv_del", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_kv_del(key[, options])"));
    HQL_ASSIGN(key, key_of(arguments));
    HQL_ASSIGN(request, options_of(arguments, 1, "hql_kv_del", {"n", "w", "replaces"}));
    HQL_TRY(store_entry(Caller::of(context), key, std::move(request)));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_kv_get(key[, options]) -> value; NULL: there is no such key
void fn_kv_get(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_kv_get", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_kv_get(key[, options])"));
    HQL_ASSIGN(key, key_of(arguments));
    HQL_ASSIGN(wanted, options_of(arguments, 1, "hql_kv_get", {"n", "r"}));
    const kv::Options& options = wanted.options;
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(owned, caller.node());
    if (owned == nullptr) {
      const rpc::Call request{.op = rpc::Op::kKvGet, .request = rpc::encode(wanted), .key = key};
      HQL_ASSIGN(reply, call(caller.db(), request, kAnswerMs));
      HQL_ASSIGN(value, rpc::decode_value(reply));
      give_value(context, value);
      return {};
    }
    std::optional<kv::SharedEntry> here;
    owned->use([&](node::Node& node) { here = node.key_values().find_here(key, options); });
    if (!here) {
      HQL_ASSIGN(outcome, ask_here(*owned, [&](node::KeyValues& store, const kv::Finish& finish) {
                   store.get(key, options, finish);
                 }));
      here = outcome.entry;
    }
    if (*here != nullptr) give_value(context, (*here)->value);
    return {};
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_kv_put", -1, kActs, fn_kv_put},
    {"hql_kv_get", -1, kReads, fn_kv_get},
    {"hql_kv_del", -1, kActs, fn_kv_del},
};

}  // namespace

std::span<const SqlFunction> kv_functions() { return kFunctions; }

Result<rpc::KvRows> kv_scan(sqlite3* db, const std::string& prefix, const std::string& after) {
  HQL_ASSIGN(target, target_of(db));
  if (target.owned == nullptr) {
    HQL_ASSIGN(reply, call(db, {.op = rpc::Op::kKvScan, .text = prefix, .key = after}, kAnswerMs));
    return rpc::decode_kv_rows(reply);
  }
  HQL_ASSIGN(outcome, ask_here(*target.owned, [&](node::KeyValues& store, const kv::Finish& finish) {
               store.scan(prefix, after, kv::kScanMax, finish);
             }));
  rpc::KvRows rows;
  target.owned->use([&](node::Node& node) { rows = server::rows_of(node, outcome); });
  return rows;
}

}  // namespace ext
