// SQL functions and tables that do not exist yet (docs/ROADMAP.md). Whoever calls one gets a text that says what it
// will do and what to use today, instead of "no such function". When you build one, remove its row here. SQL threads.
#include <cstring>
#include <string>

#include "ext/sql_function.h"

namespace ext {
namespace {

enum class Kind : std::uint8_t { kFunction, kSet };

struct Planned {
  const char* name;
  const char* text;  // what it will be; what to use today
  Kind kind = Kind::kFunction;
};

constexpr char kRead[] = "is a table: SELECT row FROM hql_query('SELECT ...', '[parameter, ...]', 'linearizable')";
constexpr char kMetrics[] = "will show counters and times of the node; today use hql_status(), hql_raft and hql_events";

constexpr Planned kPlanned[] = {
    {"hql_query", kRead},
    {"hql_metrics", kMetrics, Kind::kSet},
};

base::Error not_built(const Planned& planned) {
  return base::make_error(base::Code::kRefused, std::string(planned.name) +
                                                    (planned.kind == Kind::kFunction ? "()" : "") +
                                                    " is not built yet: it " + planned.text + " (docs/ROADMAP.md)");
}

void x_call(sqlite3_context* context, int, sqlite3_value**) noexcept {
  guarded(context, [&] { return base::Status(not_built(*static_cast<const Planned*>(sqlite3_user_data(context)))); });
}

// For an eponymous table: SQLite calls this when a statement names the table.
int x_connect(sqlite3*, void* planned, int, const char* const*, sqlite3_vtab**, char** message) noexcept {
  try {
    *message = sqlite3_mprintf("%s", base::to_string(not_built(*static_cast<const Planned*>(planned))).c_str());
    return SQLITE_ERROR;
  } catch (...) {
    return SQLITE_NOMEM;
  }
}

const sqlite3_module& module() {
  static const sqlite3_module made = [] {
    sqlite3_module m;
    std::memset(&m, 0, sizeof m);
    m.xConnect = x_connect;
    return m;
  }();
  return made;
}

}  // namespace

base::Status register_planned(sqlite3* db) {
  for (const Planned& planned : kPlanned) {
    void* const row = const_cast<Planned*>(&planned);
    const int rc = planned.kind == Kind::kSet ? sqlite3_create_module_v2(db, planned.name, &module(), row, nullptr)
                                              : sqlite3_create_function_v2(db, planned.name, -1, kActs, row, x_call,
                                                                           nullptr, nullptr, nullptr);
    if (rc != SQLITE_OK)
      return base::make_error(base::Code::kInternal,
                              std::string("cannot register ") + planned.name + ": " + sqlite3_errstr(rc));
  }
  return {};
}

}  // namespace ext
