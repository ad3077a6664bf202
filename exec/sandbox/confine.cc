// See confine.h.
#include "exec/sandbox/confine.h"

#include <span>
#include <utility>

#include "base/error_facts.h"
#include "exec/sandbox/sql_outline.h"

namespace exec {
namespace {

// Pragmas that only read, or that write into the database file as other statements do.
constexpr const char* kPragmas[] = {
    "table_info",         "table_xinfo",       "table_list",      "index_list",    "index_info",   "index_xinfo",
    "foreign_key_list",   "foreign_key_check", "integrity_check", "quick_check",   "user_version", "application_id",
    "schema_version",     "database_list",     "collation_list",  "function_list", "pragma_list",  "compile_options",
    "page_count",         "freelist_count",    "page_size",       "encoding",      "optimize",     "incremental_vacuum",
    "defer_foreign_keys", "analysis_limit",    "data_version"};  // FTS5 asks for it inside the user's statement
// Of these, their argument says what to look at.
constexpr const char* kPragmasAboutSomething[] = {
    "table_info",  "table_xinfo",      "table_list",        "index_list",      "index_info",
    "index_xinfo", "foreign_key_list", "foreign_key_check", "integrity_check", "quick_check"};
// Frameworks read these when they connect.
constexpr const char* kPragmasToRead[] = {"read_uncommitted", "foreign_keys",       "journal_mode",       "synchronous",
                                          "cache_size",       "auto_vacuum",        "recursive_triggers", "temp_store",
                                          "busy_timeout",     "wal_autocheckpoint", "locking_mode",       "query_only"};
// Further settings of a connection, for a client that has one for itself.
constexpr const char* kPragmasOfStreams[] = {
    "automatic_index",           "auto_vacuum",        "cache_spill",        "case_sensitive_like", "full_column_names",
    "ignore_check_constraints",  "journal_size_limit", "legacy_alter_table", "mmap_size",           "secure_delete",
    "reverse_unordered_selects", "short_column_names"};
// Pragmas whose setting would apply to a new database or to a later VACUUM.
constexpr const char* kFixed[] = {"page_size", "encoding"};

// These look into the memory of the node, and leave nothing.
constexpr const char* kLooking[] = {"hql_cache_get", "hql_cache_ttl", "hql_counter_get", "hql_version",
                                    "hql_build_commit"};
// These show nothing of any database.
constexpr const char* kAboutBuild[] = {"hql_version", "hql_build_commit"};

// Virtual tables of SQLite that show more than the database holds: the statements of other callers with their values, and raw pages, in which
// deleted rows are. The second one can also be written to.
constexpr const char* kRevealing[] = {"sqlite_stmt", "sqlite_dbpage"};

// These wait for the other nodes.
constexpr const char* kAboutCluster[] = {"hql_activity", "hql_slow_log"};

// fts3_tokenizer() takes the address of code as a value. The node would call that address.
constexpr const char* kForeignCode[] = {"load_extension", "fts3_tokenizer"};

thread_local const Confinement* t_confinement = nullptr;

bool is_in(std::span<const char* const> names, const char* name) {
  for (const char* const each : names)
    if (sqlite3_stricmp(each, name) == 0) return true;
  return false;
}

// For people.
std::string place_of(Confined how) {
  return how == Confined::kForwarded ? "forwarded SQL"
         : how == Confined::kReading ? "a read over HTTP"
         : how == Confined::kQuery   ? "hql_query()"
         : how == Confined::kImport  ? "an import"
                                     : "a stream over HTTP";
}

bool has_own_connection(Confined how) { return how == Confined::kStream || how == Confined::kImport; }
bool only_reads(Confined how) { return how == Confined::kReading || how == Confined::kQuery; }

std::string refused_pragma(Confined how, const std::string& where, const char* name, const char* value) {
  const std::string pragma = std::string("PRAGMA ") + name;
  if (only_reads(how)) {
    if (value != nullptr && !is_in(kPragmasAboutSomething, name)) return pragma + " can only be read in " + where;
    return is_in(kPragmas, name) || is_in(kPragmasToRead, name) ? "" : pragma + " is not possible in " + where;
  }
  if (has_own_connection(how) && (is_in(kPragmasToRead, name) || is_in(kPragmasOfStreams, name))) return "";
  if (value == nullptr && is_in(kPragmasToRead, name)) return "";
  if (!is_in(kPragmas, name)) return pragma + " is not possible in " + where;
  if (value != nullptr && is_in(kFixed, name))
    return pragma + " can only be read in " + where + ": what it sets is fixed at creation";
  return "";
}

std::string only_its_databases(const char* name) {
  return std::string(name) + " is about what all databases share, and this user may use some of them only";
}

std::string refused_table(Confined how, Sees sees, const char* name) {
  // It runs SQL on a connection of its own, which sees all and has no time limit.
  if (sqlite3_stricmp(name, "hql_query") == 0) return "hql_query() is not possible in " + place_of(how);
  if ((how == Confined::kForwarded || how == Confined::kImport) && is_in(kAboutCluster, name))
    return std::string(name) + " is not possible in " + place_of(how) +
           ", which holds the write lock; send it as a read";
  if (is_in(kRevealing, name))
    return std::string(name) + " is not possible in " + place_of(how) + ": it shows what others do";
  return sees == Sees::kDatabase && sqlite3_strnicmp(name, "hql_", 4) == 0 ? only_its_databases(name) : "";
}

std::string refused_function(Confined how, Sees sees, const std::string& where, const char* name) {
  if (is_in(kForeignCode, name)) return std::string(name) + "() is not possible in " + where;
  if (sqlite3_strnicmp(name, "hql_", 4) != 0) return "";
  if (sqlite3_stricmp(name, "hql_cancel") == 0)
    return "hql_cancel() is not possible in " + where +
           "; use DELETE /activity/<id>, or call it on a connection of your own";
  if (sees == Sees::kDatabase && !is_in(kAboutBuild, name)) return only_its_databases(name);
  if (only_reads(how) || sees == Sees::kNodeToRead)
    return is_in(kLooking, name) ? ""
                                 : std::string(name) + "() is not possible in " + where +
                                       ", which only reads tables, caches and counters";
  if (has_own_connection(how)) {
    if (is_in(kLooking, name) || is_joining(name) || sqlite3_stricmp(name, "hql_fence") == 0) return "";
    return std::string(name) + "() is not possible in " + where + "; call it on a node, on a connection of your own";
  }
  // Others share the transaction, and would fail with this request.
  if (sqlite3_stricmp(name, "hql_fence") == 0)
    return "hql_fence() is not possible in forwarded SQL: use hql_execute_opts('{\"fence\":[key, token]}', ...)";
  // A batch that finds no quorum is run again by the next leader. What such a function does would then happen twice.
  if (is_joining(name)) return "";
  return std::string(name) +
         "() is not possible in forwarded SQL, which can run twice; call it on a connection of your own";
}

}  // namespace

std::string refusal(Confined how, Sees sees, int action, const char* one, const char* two) {
  if (how == Confined::kOperator) return "";
  // Nearly all calls, one for each column of a statement.
  if (action == SQLITE_READ || action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE)
    return one == nullptr ? "" : refused_table(how, sees, one);
  const std::string where = place_of(how);
  switch (action) {
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      // VACUUM attaches a temporary database, which has no name.
      if (how == Confined::kStream && one != nullptr && *one == '\0') return "";
      return "ATTACH and DETACH are not possible in " + where +
             (how == Confined::kForwarded ? ": it runs on the leader, in one replicated database"
              : how == Confined::kQuery || how == Confined::kImport ? ""
                                                                    : ": name the database in the address");
    case SQLITE_TRANSACTION:
    case SQLITE_SAVEPOINT:
      if (has_own_connection(how)) return "";
      return "BEGIN, COMMIT, ROLLBACK and SAVEPOINT are not possible in " + where +
             (how == Confined::kForwarded
                  ? " of one statement: send the whole transaction in one request, such as hql_txn or hql_batch"
              : how == Confined::kQuery ? ""
                                        : ": use the parameter \"transaction\"");
    case SQLITE_PRAGMA:
      return refused_pragma(how, where, one, two);
    case SQLITE_FUNCTION:
      return two == nullptr ? "" : refused_function(how, sees, where, two);
    default:
      return "";
  }
}

bool writes_unseen(int action, const char* one, const char* two) {
  if (action == SQLITE_PRAGMA) return sqlite3_stricmp(one, "optimize") == 0;
  return action == SQLITE_FUNCTION && is_joining(two);
}

Confinement::Confinement(Confined how, Sees sees)
    : how_(how), sees_(sees), outer_(std::exchange(t_confinement, this)) {}
Confinement::~Confinement() { t_confinement = outer_; }

std::string Confinement::refusal_of_call(const char* function) {
  return t_confinement == nullptr
             ? ""
             : refusal(t_confinement->how_, t_confinement->sees_, SQLITE_FUNCTION, nullptr, function);
}

base::Status refuse_acting_checks(std::string_view sql) {
  for (const std::string& name : calls_in_checks(sql))
    if (!refused_function(Confined::kReading, Sees::kDatabase, "", name.c_str()).empty())
      return base::with_facts(
          {base::Code::kRefused,
           outline_of(name) +
               "() is not possible in a CHECK: it would run for everybody who writes that table; nothing was changed"},
          {.states_outcome = true});
  return {};
}

base::Status refuse_harmful_schema(sqlite3_stmt* statement, Sees sees) {
  const std::string_view sql = statement != nullptr ? sqlite3_sql(statement) : "";
  const Verb verb = verb_of(sql);
  const bool alters = verb == Verb::kAlter;
  if (sees == Sees::kDatabase && sql.size() > kDefinitionMax && (alters || verb == Verb::kCreate))
    return base::make_error(base::Code::kTooLarge, "CREATE and ALTER of this user may have 64 KiB, and this one has " +
                                                       std::to_string(sql.size()) + " bytes; nothing was changed");
  return alters ? refuse_acting_checks(sql) : base::ok();
}

bool disarm(sqlite3* db) {
  const auto fail = [](sqlite3_context* context, int, sqlite3_value**) {
    sqlite3_result_error(context,
                         "load_extension() and fts3_tokenizer() are not possible in SQL that comes from elsewhere", -1);
  };
  for (const char* const name : kForeignCode)
    for (const int arguments : {1, 2})
      if (sqlite3_create_function(db, name, arguments, SQLITE_UTF8 | SQLITE_DIRECTONLY, nullptr, fail, nullptr,
                                  nullptr) != SQLITE_OK)
        return false;
  return true;
}

}  // namespace exec
