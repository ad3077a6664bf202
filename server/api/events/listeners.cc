// See listeners.h.
#include "server/api/events/listeners.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "base/os/posix_env.h"
#include "base/text/json_writer.h"
#include "cache/state.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/sql/context.h"

namespace http {
namespace {

// Connections of other processes have small numbers (net/local/local_server.h).
constexpr std::uint64_t kOfThisProcess = std::uint64_t{1} << 63;

using base::now;

std::string json_of(const cache::Message& message) {
  base::Value payload = message.payload;
  const std::size_t size = base::size_of(payload);
  if (size > Listeners::kPayloadMax) {
    if (auto* const text = std::get_if<std::string>(&payload))
      text->resize(base::whole_characters(*text, Listeners::kPayloadMax).size());
    if (auto* const blob = std::get_if<base::Blob>(&payload)) blob->bytes.resize(Listeners::kPayloadMax);
  }
  base::JsonText json;
  json.begin_object().key("number").number(message.position);
  json.key("time_ms").number(base::posix_env().wall_clock() / base::kMillisecond).key("payload").value(payload);
  if (size > Listeners::kPayloadMax) json.key("bytes").number(size);
  json.end_object();
  return json.take();
}

}  // namespace

void Listeners::begin(const std::string& topic, const std::string& user, const std::shared_ptr<Answer>& answer) {
  const Shared listener(new Listener{base::posix_env().random() | kOfThisProcess, topic, user});
  listener->since = now();
  const std::string id = base::hex16(base::posix_env().random()) + base::hex16(base::posix_env().random());
  {
    const base::MutexLock lock(mutex_);
    if (stopped_ || all_.size() >= kCountMax)
      return send_error(
          *answer, 503,
          stopped_ ? sql::kStopping : std::to_string(kCountMax) + " clients listen at this node, which is the limit");
    all_[id] = listener;
  }
  node_.listen(listener->connection, topic, [this, id, listener, answer](const base::Status& listens) {
    if (!listens) {
      const base::MutexLock lock(mutex_);
      all_.erase(id);
      return send_error(*answer, listens.error());
    }
    const std::uint64_t last = node_.shared()->topics().last(listener->topic);
    answer->send(200, kJson,
                 "{\"listener\":\"" + id + "\",\"last\":" + std::to_string(last) + ",\"messages\":[],\"lost\":0}\n");
    fetch(listener);
  });
}

// The node is asked for one message after the other, whether the client waits or not.
void Listeners::fetch(const Shared& listener) {
  node_.poll(listener->connection, now() + kForgotten,
             [this, listener](const base::Result<std::optional<node::Delivery>>& delivery) {
               {
                 const base::MutexLock lock(mutex_);
                 if (!delivery) return close(listener, base::to_string(delivery.error()));
                 if (listener->closed) return;
                 if (*delivery && (*delivery)->message) {
                   listener->messages.push_back(json_of(*(*delivery)->message));
                   listener->bytes += listener->messages.back().size();
                 } else if (*delivery) {
                   listener->lost += (*delivery)->lost;
                 }
                 while (listener->messages.size() > kMessagesMax || listener->bytes > kBytesMax) {
                   listener->bytes -= listener->messages.front().size();
                   listener->messages.pop_front();
                   ++listener->lost;
                 }
                 deliver(*listener);
               }
               fetch(listener);
             });
}

void Listeners::deliver(Listener& listener) {
  if (!listener.waiting || (listener.messages.empty() && listener.lost == 0)) return;
  std::string body = "{\"lost\":" + std::to_string(std::exchange(listener.lost, 0)) + ",\"messages\":[";
  for (const std::string& message : listener.messages) body += (body.back() == '[' ? "" : ",\n") + message;
  listener.messages.clear();
  listener.bytes = 0;
  std::exchange(listener.waiting, nullptr)->send(200, kJson, body + "]}\n");
}

void Listeners::close(const Shared& listener, const std::string& why) {
  if (std::exchange(listener->closed, true)) return;
  if (listener->waiting) send_error(*std::exchange(listener->waiting, nullptr), 503, why);
  std::erase_if(all_, [&](const auto& one) { return one.second == listener; });
}

void Listeners::next(const std::string& id, const std::string& topic, const std::string& user,
                     const std::shared_ptr<Answer>& answer) {
  const base::MutexLock lock(mutex_);
  const auto found = all_.find(id);
  if (found == all_.end() || found->second->topic != topic || found->second->user != user)
    return send_error(*answer, 404,
                      "this listener has ended, or belongs to another node: begin again without `listener`");
  Listener& listener = *found->second;
  if (listener.waiting) send_error(*std::exchange(listener.waiting, nullptr), 409, "another request waits instead");
  listener.since = now();
  listener.waiting = answer;
  deliver(listener);
}

void Listeners::tick() {
  std::vector<std::uint64_t> ended;
  {
    const base::MutexLock lock(mutex_);
    for (auto at = all_.begin(); at != all_.end();) {
      const Shared listener = at++->second;
      const base::Micros waited = now() - listener->since;
      if (listener->waiting && !listener->waiting->gone() && waited >= kWait) {
        listener->since = now();
        std::exchange(listener->waiting, nullptr)->send(200, kJson, "{\"lost\":0,\"messages\":[]}\n");
      } else if (waited >= kForgotten || (listener->waiting && listener->waiting->gone())) {
        ended.push_back(listener->connection);
        close(listener, "");
      }
    }
  }
  for (const std::uint64_t connection : ended) node_.connection_closed(connection);
}

void Listeners::stop() {
  const base::MutexLock lock(mutex_);
  stopped_ = true;
  while (!all_.empty()) close(Shared(all_.begin()->second), sql::kStopping);
}

void Listeners::take(const Request& request, const SharedAnswer& answer) {
  if (request.caller->confined())
    return send_error(*answer, 403, "messages are of the whole cluster, and this user has `databases` of its own");
  if (const auto refusal = admit(request, request.permission)) return send_refusal(*answer, *refusal);
  const std::string& user = request.caller->user().name;
  if (request.has("listener")) return next(request.parameter("listener"), request.path_part, user, answer);
  begin(request.path_part, user, answer);
}

}  // namespace http
