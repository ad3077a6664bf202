// See file_call.h.
#include "server/api/files/file_call.h"

#include "server/http/auth/caller.h"
#include "server/http/reply.h"

namespace http {
namespace {

constexpr std::size_t kNotCounted = std::size_t{1} << 20;  // bytes; the number of threads limits these

class Watch final : public exec::transfer::Watch {
 public:
  Watch(sql::SqlWatch& watch, const sql::SqlWatch::Statement& statement) : watched_(watch, statement) {}
  bool end() override { return watched_.end(); }

 private:
  sql::SqlWatch::Watched watched_;
};

}  // namespace

exec::transfer::Supervisor FileCall::supervisor() {
  const base::Micros standard = base::Micros{node.config().statement_timeout_ms} * base::kMillisecond;
  exec::transfer::Supervisor out;
  out.sees = options.sees;
  out.each_is_default = options.db_timeout == 0;
  out.each = options.db_timeout > 0 ? exec::transfer::TimeLimit{options.db_timeout, "the parameter db_timeout"}
             : options.timeout > standard
                 ? exec::transfer::TimeLimit{options.timeout, "the parameter timeout; raise it"}
                 : exec::transfer::TimeLimit{standard, "statement_timeout_ms; raise it, or add ?db_timeout=10m"};
  out.all = {options.time_max, "`time_ms` of the user"};
  out.began = node.now();
  out.lock = options.timeout > 0
                 ? exec::transfer::TimeLimit{options.timeout, "the parameter timeout"}
                 : exec::transfer::TimeLimit{node.commit_timeout(), "commit_timeout_ms; ?timeout=10m waits longer"};
  if (out.all.time > 0 && out.all.time < out.lock.time) out.lock = out.all;
  out.may_go_on = [this] {
    return answer->gone() ? base::make_error(base::Code::kInterrupted, "the client has gone") : base::ok();
  };
  out.unpacked_max = request.caller->limits().bytes;
  out.hold = [this](std::size_t bytes) -> base::Status {
    if (bytes <= held + kNotCounted) return {};
    if (!answer->hold(bytes - held)) return no_room_for_request();
    held = bytes;
    return {};
  };
  out.watch = [this](const exec::transfer::Watched& it) {
    return std::make_unique<Watch>(watch, sql::SqlWatch::Statement{it.db, it.sql, place.database, options.user,
                                                                   answer.get(), it.deadline, it.writes});
  };
  return out;
}

}  // namespace http
