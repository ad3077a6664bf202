// See answers.h.
#include "server/service/answers.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/error_facts.h"
#include "cache/answers.h"
#include "cache/state.h"
#include "client/client.h"
#include "exec/joining.h"

namespace server {
namespace {

// Behind the number of the database. A client gives such a key to every write, so its answer is not kept for an hour.
bool is_of_call(const std::string& key) {
  const std::size_t at = key.find(' ');
  return at != std::string::npos && key.compare(at + 1, rpc::kClientsKey.size(), rpc::kClientsKey) == 0;
}

base::Micros time_of(const std::string& key) {
  if (!is_of_call(key)) return kAnswerTime;
  const long long seconds = std::strtoll(key.c_str() + key.find(' ') + 1 + rpc::kClientsKey.size(), nullptr, 10);
  return std::clamp<base::Micros>(seconds, 1, kAnswerTime / base::kSecond) * base::kSecond;
}

}  // namespace

std::optional<base::Bytes> find_answer(node::Node& node, const std::string& key) {
  const cache::SharedEntry entry = node.shared()->table().find({cache::kAnswers, key});
  const auto* const blob = entry != nullptr ? std::get_if<base::Blob>(&entry->value) : nullptr;
  return blob != nullptr ? std::optional(blob->bytes) : std::nullopt;
}

std::optional<base::Bytes> find_answer(const std::string& data_dir, const std::string& key) {
  constexpr std::uint32_t kQuickMs = 5'000;
  const auto reply =
      client::SocketClient(data_dir).ask({.op = rpc::Op::kCacheGet, .text = cache::kAnswers, .key = key}, kQuickMs);
  const auto found = reply ? rpc::decode_found(*reply) : base::Result<rpc::Found>(reply.error());
  if (!found) return base::Bytes();  // not known: no answer of ours is so short, and the request is refused
  const auto* const blob = std::get_if<base::Blob>(&found->value);
  return blob != nullptr ? std::optional(blob->bytes) : std::nullopt;
}

base::Status keep_answer(node::Node& node, sqlite3* db, const std::string& key, base::Bytes answer) {
  // A call can do without its key. Half of the room stays for the keys that users have asked for.
  const std::uint64_t room = is_of_call(key) ? kAnswersBytesMax / 2 : kAnswersBytesMax;
  for (const cache::CacheInfo& each : node.shared()->caches().list())
    if (cache::is_answers(each.name) && each.bytes > room)
      return base::with_facts({base::Code::kFull,
                               "the cluster remembers as many idempotency keys as it can; each is forgotten after an "
                               "hour; nothing was applied"},
                              {.states_outcome = true});
  return keep_answer(db, key, std::move(answer));
}

base::Status keep_answer(sqlite3* db, const std::string& key, base::Bytes answer) {
  cache::Put put;
  put.cache = cache::kAnswers;
  put.key = key;
  put.value = base::Blob{std::move(answer)};
  put.ttl = time_of(key);
  return exec::join(db, std::move(put));
}

}  // namespace server
