// hql_listen, hql_notify and hql_poll (docs/reference/sql.md). A connection hears of the topics that it listens to itself (ext/functions/caller.h).
#include <algorithm>

#include "ext/functions/sql_function.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Status;

constexpr std::uint32_t kPollMs = 1'000;

std::string kept(const std::string& topic) { return "topic " + topic; }
bool is_topic(const std::string& what) { return what.starts_with(kept("")); }

// hql_listen(topic) -> 1: from the next message on
Status fn_listen(Invocation& call) {
  HQL_ASSIGN(topic, call.text(0, "topic"));
  Caller& caller = call.caller();
  HQL_TRY(caller.call_as_owner({.op = rpc::Op::kListen, .text = topic}, call.target().quick_ms));
  caller.keep(kept(topic));
  return call.give(1);
}

// hql_unlisten(topic) -> 1
Status fn_unlisten(Invocation& call) {
  HQL_ASSIGN(topic, call.text(0, "topic"));
  Caller& caller = call.caller();
  HQL_TRY(caller.call_as_owner({.op = rpc::Op::kUnlisten, .text = topic}, call.target().quick_ms));
  caller.let_go(kept(topic));
  return call.give(1);
}

// hql_notify(topic, payload) -> the number of the message within its topic; NULL: it has joined the transaction
Status fn_notify(Invocation& call) {
  HQL_ASSIGN(topic, call.text(0, "topic"));
  HQL_ASSIGN(payload, call.value(1));
  return call.give_or_fail(call.caller().apply_or_join(cache::Notify{std::move(topic), std::move(payload)}));
}

// hql_poll([ms]) -> JSON; NULL: no message came
Status fn_poll(Invocation& call) {
  HQL_ASSIGN(wait_ms, call.milliseconds(0, "ms", kPollMs));
  Caller& caller = call.caller();
  const auto& lost = caller.session().lost();
  const auto message = std::any_of(lost.begin(), lost.end(), is_topic)
                           ? base::Bytes()
                           : caller.call_as_owner({.op = rpc::Op::kPoll, .wait_ms = wait_ms}, wait_ms);
  if (message && !message->empty()) return call.give(std::string(base::text_of(*message)));
  // Once: who listens must know that it has not heard everything.
  if (std::erase_if(caller.session().lost(), is_topic) != 0)
    return base::make_error(base::Code::kStopped,
                            "the connection to the node on which this one has listened is lost, and messages since "
                            "then are, too; call hql_listen() again");
  if (!message) return message.error();
  if (!vfs::was_interrupted(caller.db())) return {};
  return base::make_error(base::Code::kInterrupted, "interrupted while it waited for a message");
}

constexpr SqlFunction kFunctions[] = {
    {"hql_listen", kActs, fn_listen, 1},
    {"hql_unlisten", kActs, fn_unlisten, 1},
    {"hql_notify", kActs, fn_notify, 2},
    {"hql_poll", kActs, fn_poll, 0, 1, "[ms]"},
};

}  // namespace

std::span<const SqlFunction> message_functions() { return kFunctions; }

}  // namespace ext
