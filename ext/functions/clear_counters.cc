// See clear_counters.h.
#include "ext/functions/clear_counters.h"

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/text/base64.h"
#include "base/text/json.h"
#include "exec/joining.h"
#include "ext/functions/tickets.h"
#include "server/service/shared_service.h"

namespace ext {
namespace {

using base::Result;
using base::Value;
using Names = std::set<std::string>;

constexpr std::size_t kRemovalsInFlightMax = 256;  // they share log entries

// Restores and `hiqlite run` keep their progress in counters. Without those they would restore or import again.
bool is_selected(const std::string& glob, const std::string& name) {
  return !name.starts_with("hiqlite:") && !name.starts_with("hiqlite-run/") &&
         sqlite3_strglob(glob.c_str(), name.c_str()) == 0;
}

// JSON shows bytes that are not UTF-8 as U+FFFD. A node of an earlier release does not add the exact name.
Result<std::string> exact_name(const base::Json& row) {
  std::string name = row.value("name", "");
  if (name.find("\xEF\xBF\xBD") == std::string::npos) return name;
  if (base::Bytes bytes; base::decode_base64(row.value("base64", "?"), bytes)) return std::string(base::text_of(bytes));
  return base::make_error(base::Code::kRefused,
                          "hql_counter_clear(): the name of counter \"" + name +
                              "\" may not be UTF-8, and this node cannot list it exactly; upgrade "
                              "the node, or remove it with hql_counter_del(); nothing was changed");
}

// Linearizable at every read consistency: a node that lags must not miss a counter.
Result<Names> list_counters(Caller& caller, const std::string& glob) {
  Names names;
  const auto ask = [&caller](const rpc::Call& call) { return caller.read_shared(call, vfs::kLinearizable); };
  HQL_ASSIGN(rows, rpc::all_rows(ask, {rpc::Op::kEntries, glob.size() <= server::kGlobSizeMax ? '\0' + glob : ""}));
  for (const base::Json& row : rows) {
    HQL_ASSIGN(name, exact_name(row));
    if (is_selected(glob, name)) names.insert(std::move(name));
  }
  return names;
}

Result<Value> remove_at_commit(Caller& caller, const std::string& glob) {
  HQL_ASSIGN(uncommitted, exec::joined_counters(caller.db()));
  HQL_ASSIGN(names, list_counters(caller, glob));
  for (std::string& name : uncommitted)
    if (is_selected(glob, name)) names.insert(std::move(name));
  std::vector<cache::Command> removals;
  removals.reserve(names.size());
  for (const std::string& name : names) removals.emplace_back(cache::CounterRemove{name});
  HQL_TRY(exec::join_all(caller.db(), std::move(removals)));
  return Value();
}

Result<Value> remove_now(Caller& caller, Names names) {
  std::int64_t removed = 0;
  const auto take_next = [&names] { return cache::CounterRemove{std::move(names.extract(names.begin()).value())}; };
  const auto target = caller.target();
  Tickets tickets(caller.db());
  rpc::Call removal{.op = rpc::Op::kApply, .text = rpc::kNoDatabase, .timeout_ms = target->timeout_ms};
  while (!names.empty()) {
    std::vector<std::int64_t> sent;
    while (!names.empty() && sent.size() < kRemovalsInFlightMax) {
      removal.request = cache::encode(take_next());
      HQL_ASSIGN(ticket, tickets.submit(*target, removal));
      sent.push_back(ticket);
    }
    for (const std::int64_t ticket : sent) {
      HQL_ASSIGN(reply, tickets.collect(ticket, std::nullopt));
      HQL_ASSIGN(answer, rpc::decode_value(reply.value_or(base::Bytes())));
      if (answer == Value(std::int64_t{1})) ++removed;
    }
  }
  return Value(removed);
}

}  // namespace

Result<Value> clear_counters(Caller& caller, const std::string& glob) {
  if (exec::joins(caller.db())) return remove_at_commit(caller, glob);
  HQL_ASSIGN(names, list_counters(caller, glob));
  auto removed = remove_now(caller, std::move(names));
  if (removed) return removed;
  return base::make_error(
      base::Code::kUnknownOutcome,
      "hql_counter_clear() may have removed only some counters; call it again. One removal failed: " +
          removed.error().message);
}

}  // namespace ext
