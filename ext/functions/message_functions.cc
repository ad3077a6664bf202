// hql_listen, hql_notify and hql_poll (docs/reference/sql.md). A connection hears of the topics that it listens to itself (ext/functions/caller.h).
#include "exec/joining.h"
#include "ext/functions/caller.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Status;

constexpr std::uint32_t kQuickMs = 5'000;
constexpr std::uint32_t kPollMs = 1'000;

std::string kept(const std::string& topic) { return "topic " + topic; }

// hql_listen(topic) -> 1: from the next message on
void fn_listen(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(topic, Arguments("hql_listen", count, values).text(0, "topic"));
    Caller& caller = Caller::of(context);
    HQL_TRY(caller.call_as_owner({.op = rpc::Op::kListen, .text = topic}, kQuickMs));
    caller.keep(kept(topic));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_unlisten(topic) -> 1
void fn_unlisten(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(topic, Arguments("hql_unlisten", count, values).text(0, "topic"));
    Caller& caller = Caller::of(context);
    HQL_TRY(caller.call_as_owner({.op = rpc::Op::kUnlisten, .text = topic}, kQuickMs));
    caller.let_go(kept(topic));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_notify(topic, payload) -> the number of the message within its topic; NULL: it has joined the transaction
void fn_notify(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_notify", count, values);
    HQL_ASSIGN(topic, arguments.text(0, "topic"));
    HQL_ASSIGN(payload, arguments.value(1));
    Caller& caller = Caller::of(context);
    const cache::Notify notify{std::move(topic), std::move(payload)};
    if (exec::joins(caller.db())) {
      HQL_TRY(cache::check(notify));
      return exec::join(caller.db(), notify);
    }
    HQL_ASSIGN(number, caller.apply(notify));
    give_value(context, number);
    return {};
  });
}

// hql_poll([ms]) -> JSON; NULL: no message came
void fn_poll(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_poll", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_poll([ms])"));
    HQL_ASSIGN(wait_ms, arguments.milliseconds(0, "ms", kPollMs));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(message, caller.call_as_owner({.op = rpc::Op::kPoll, .wait_ms = wait_ms}, wait_ms));
    if (!message.empty()) {
      give_text(context, std::string(base::text_of(message)));
    } else if (vfs::was_interrupted(caller.db())) {
      return base::make_error(base::Code::kInterrupted, "interrupted while it waited for a message");
    }
    return {};
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_listen", 1, kActs, fn_listen},
    {"hql_unlisten", 1, kActs, fn_unlisten},
    {"hql_notify", 2, kActs, fn_notify},
    {"hql_poll", -1, kActs, fn_poll},
};

}  // namespace

std::span<const SqlFunction> message_functions() { return kFunctions; }

}  // namespace ext
