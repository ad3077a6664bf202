// See kv_put.h.
#include "server/service/kv_put.h"

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/os/posix_env.h"
#include "kv/siblings.h"

namespace server {
namespace {

using base::Code;

// One after the other: what is replaced goes last, so that a crash in between leaves too much and never too little.
struct Steps {
  struct Step {
    std::string key;
    std::optional<base::Value> value;
  };
  Steps(node::KeyValues& its_store, const kv::Options& its_options, kv::Finish its_finish)
      : store(its_store), options(its_options), finish(std::move(its_finish)) {}
  node::KeyValues& store;
  const kv::Options options;
  kv::Finish finish;
  std::vector<Step> steps;
  std::size_t needed = 0;  // so many must succeed; what is not removed now is still there as a sibling
  std::size_t done = 0;
  std::atomic<bool> one_is_through{false};  // of the call that began a step, and its answer
};

// False: that was the last step, or it failed.
bool goes_on(Steps& all, base::Result<kv::Outcome> outcome) {
  const std::size_t number = all.done++;
  if (!outcome && number < all.needed) {
    if (number > 0)
      outcome = base::make_error(
          Code::kUnknownOutcome,
          "the value is in hql_kv_siblings(), and perhaps not in hql_kv_get(): " + outcome.error().message);
    all.finish(std::move(outcome));
    return false;
  }
  if (all.done < all.steps.size()) return true;
  all.finish(outcome ? std::move(outcome) : kv::Outcome());
  return false;
}

// The answer may come inside put(), or later on another thread. Whoever is second of the two begins the next step. So many steps need no more stack
// than one: the host's threads may have little.
void go_on(const std::shared_ptr<Steps>& all) {
  do {
    all->one_is_through = false;
    Steps::Step& step = all->steps[all->done];
    all->store.put(std::move(step.key), std::move(step.value), all->options, [all](base::Result<kv::Outcome> outcome) {
      if (goes_on(*all, std::move(outcome)) && all->one_is_through.exchange(true)) go_on(all);
    });
  } while (all->one_is_through.exchange(true));
}

rpc::KvRows rows_of(node::Node& node, const kv::Outcome& outcome) {
  const std::int64_t now = static_cast<std::int64_t>(node.key_values().milliseconds());
  rpc::KvRows rows;
  rows.more = outcome.more;
  for (const kv::SharedEntry& entry : outcome.rows) {
    rpc::KvRow& row = rows.rows.emplace_back();
    row.key = entry->key;
    row.value = entry->value;
    row.copies = entry->copies;
    if (entry->expires_ms != 0)
      row.expires_in_ms = std::max<std::int64_t>(0, static_cast<std::int64_t>(entry->expires_ms) - now);
  }
  return rows;
}

}  // namespace

void kv_put(node::KeyValues& store, const std::string& key, rpc::KvRequest request, kv::Finish finish) {
  if (!request.replaces) return store.put(key, std::move(request.value), request.options, std::move(finish));
  const std::string siblings = kv::siblings_of(key);
  if (siblings.size() + kv::kVersionSize > kv::kKeySizeMax)
    return finish(base::make_error(Code::kTooLarge,
                                   "the key has " + std::to_string(key.size()) + " bytes; with \"replaces\" at most " +
                                       std::to_string(kv::kKeySizeMax - kv::kVersionSize - 1) + " are possible"));
  auto all = std::make_shared<Steps>(store, request.options, std::move(finish));
  if (request.value) all->steps.push_back({siblings + base::hex16(base::posix_env().random()), request.value});
  all->steps.push_back({key, std::move(request.value)});
  all->needed = all->steps.size();
  for (const std::string& version : *request.replaces) all->steps.push_back({siblings + version, {}});
  go_on(all);
}

void serve_kv(node::Node& node, rpc::Call call, Answered done) {
  node::KeyValues& store = node.key_values();
  if (call.op == rpc::Op::kKvScan) {
    return store.scan(std::move(call.text), std::move(call.key), kv::kScanMax,
                      [&node, done = std::move(done)](const base::Result<kv::Outcome>& outcome) {
                        if (!outcome) return done(outcome.error());
                        done(rpc::encode(rows_of(node, *outcome)));
                      });
  }
  auto request = rpc::decode_kv_request(call.request);
  if (request && kv::is_sibling(call.key)) request = rpc::malformed_kv();
  if (!request) return done(request.error());
  if (call.op == rpc::Op::kKvPut) {
    return kv_put(store, call.key, std::move(*request),
                  [done = std::move(done)](const base::Result<kv::Outcome>& outcome) {
                    if (!outcome) return done(outcome.error());
                    done(base::Bytes());
                  });
  }
  store.get(std::move(call.key), request->options, [done = std::move(done)](const base::Result<kv::Outcome>& outcome) {
    if (!outcome) return done(outcome.error());
    done(rpc::encode_value(outcome->entry != nullptr ? outcome->entry->value : base::Value()));
  });
}

}  // namespace server
