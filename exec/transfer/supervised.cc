// See supervised.h.
#include "exec/transfer/supervised.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/error_text.h"
#include "vfs/activity/activity_control.h"
#include "vfs/shim.h"

namespace exec::transfer {
namespace {

constexpr std::uint64_t kBytesForEachLimit = std::uint64_t{64} << 20;

}  // namespace

base::Error explained(const base::Error& error, const Supervisor& supervisor) {
  base::Error known = supervisor.explain ? supervisor.explain(error) : error;
  const int code = known.code == base::Code::kSql ? known.sqlite_code & 0xff : SQLITE_ERROR;
  if (code == SQLITE_BUSY)
    return base::make_error(base::Code::kBusy, "another transaction has kept the write lock for longer than " +
                                                   std::to_string(lock_wait_ms(supervisor)) + " ms, the limit of " +
                                                   supervisor.lock.setting + base::lock_holder_in(known.message));
  if (code == SQLITE_FULL) return base::make_error(base::Code::kFull, "the disk of this node is full; make room");
  return base::restore_facts(std::move(known));
}

int lock_wait_ms(const Supervisor& supervisor) {
  return static_cast<int>(std::min<base::Micros>(supervisor.lock.time / base::kMillisecond, INT32_MAX));
}

Clock::Clock(const Supervisor& supervisor, std::uint64_t bytes)
    : supervisor_(supervisor),
      each_(supervisor.each.time *
            static_cast<base::Micros>(supervisor.each_is_default ? 1 + bytes / kBytesForEachLimit : 1)),
      end_(supervisor.all.time > 0 ? supervisor.began + supervisor.all.time : kNever) {}

base::Micros Clock::begin_statement() {
  if (each_ > 0) statement_end_ = base::now() + each_;
  return std::min(statement_end_, end_);
}

base::Status Clock::may_go_on() const {
  if (supervisor_.may_go_on) HQL_TRY(supervisor_.may_go_on());
  if (std::min(statement_end_, end_) == kNever || base::now() <= std::min(statement_end_, end_)) return {};
  const bool is_all = end_ <= statement_end_;
  return base::make_error(base::Code::kTimeout,
                          std::string(is_all ? "it" : "a statement") + " took longer than " +
                              std::to_string((is_all ? supervisor_.all.time : each_) / base::kMillisecond) +
                              " ms, the limit of " + (is_all ? supervisor_.all : supervisor_.each).setting);
}

Supervised::Supervised(base::Connection db, Confined how, const Supervisor& supervisor, std::uint64_t bytes)
    : supervisor_(supervisor),
      writes_(how == Confined::kImport),
      slot_(supervisor.watch ? nullptr : vfs::activity_slot_of(db.get())),
      clock_(supervisor, bytes),
      sandbox_(std::move(db), {how,
                               [this](const Sandbox::Action& action, std::string& refused) {
                                 if (!refused.empty() && supervisor_.sees == Sees::kNodeToRead) {
                                   const std::string anyway =
                                       refusal(Confined::kImport, Sees::kNode, action.code, action.one, action.two);
                                   if (!anyway.empty()) refused = anyway;
                                   has_refused_effect_ = anyway.empty();
                                 }
                                 return authorize_ ? authorize_(action, refused) : SQLITE_OK;
                               },
                               [this]() -> base::Status {
                                 HQL_TRY(vfs::refuse_if_cancelled(slot_));
                                 return clock_.may_go_on();
                               }}) {
  sandbox_.set_sees(supervisor.sees);
}

template <class Work>
auto Supervised::watched(const char* sql, const Work& work) -> decltype(work()) {
  const base::Micros deadline = clock_.begin_statement();
  const std::unique_ptr<Watch> watch = supervisor_.watch ? supervisor_.watch({db(), sql, deadline, writes_}) : nullptr;
  auto result = work();
  if (watch && !watch->end()) return out_of_time(Confined::kImport);
  clock_.end_statement();
  // SQLite has rolled an interrupted write back, and that has cleared the flag.
  if (!result && slot_ != nullptr && result.error().sqlite_code == SQLITE_INTERRUPT)
    return vfs::cancelled_error(slot_->database);
  if (!result) return explained(result.error(), supervisor_);
  return result;
}

base::Result<base::Compiled> Supervised::next(const char*& sql) {
  return watched(sql, [&] { return sandbox_.next(sql); });
}

base::Result<base::Compiled> Supervised::prepare(const std::string& sql) {
  return watched(sql.c_str(), [&] { return sandbox_.prepare(sql); });
}

base::Result<std::int64_t> Supervised::run(sqlite3_stmt* statement, const std::function<base::Status()>& on_row) {
  HQL_TRY(vfs::refuse_if_cancelled(slot_));
  if (slot_ != nullptr) vfs::announce_statement(db(), statement);
  return watched(sqlite3_sql(statement), [&] { return sandbox_.run(statement, on_row); });
}

base::Status Supervised::own(const std::string& sql) {
  vfs::clear_last_error();
  if (sqlite3_exec(db(), sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK) return {};
  return explained(last_error(db()), supervisor_);
}

base::Result<base::Connection> open_place(const Place& place, int flags, const Supervisor& supervisor) {
  if (!place.exists && (flags & SQLITE_OPEN_CREATE) == 0)
    return base::make_error(base::Code::kNotFound, "there is no database \"" + place.database + "\"");
  // hql_import: a plain file of this name in the current directory is no reason to refuse.
  auto db = open_connection(uri_of(place.database, place.node) + "&hql_import=1",
                            flags | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX);
  if (!db) return explained(db.error(), supervisor);
  sqlite3_busy_timeout(db->get(), lock_wait_ms(supervisor));
  if (supervisor.may_keep_lock) vfs::declare_never_idle(db->get());
  return db;
}

base::Result<base::Connection> open_empty() {
  return open_connection("", SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, "unix");
}

}  // namespace exec::transfer
