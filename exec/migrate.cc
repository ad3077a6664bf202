// See migrate.h. The table is the one that hiqlite has, so its users can go on with theirs.
#include "exec/migrate.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <nlohmann/json.hpp>
#include <span>

#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "base/text/json.h"
#include "exec/connection.h"
#include "exec/transaction.h"
#include "vfs/shim.h"

namespace exec {
namespace {

using base::Code;
using base::Json;
using base::Result;
using base::Status;

constexpr std::size_t kScriptMax = std::size_t{64} << 20;
constexpr int kBusyMs = 60'000;  // another node may be at work on a long one
constexpr char kTable[] =
    "CREATE TABLE IF NOT EXISTS _migrations (id INTEGER NOT NULL PRIMARY KEY, name TEXT NOT NULL, ts INTEGER NOT NULL, "
    "hash TEXT NOT NULL)";

std::string hash_of(const std::string& sql) {
  std::array<unsigned char, 32> hash{};
  EVP_Digest(sql.data(), sql.size(), hash.data(), nullptr, EVP_sha256(), nullptr);
  return base::hex(std::as_bytes(std::span(hash)));
}

std::string title(const Migration& migration) {
  return "migration " + std::to_string(migration.id) + " \"" + migration.name + "\"";
}

Result<std::vector<Migration>> in_order(std::vector<Migration> all) {
  std::sort(all.begin(), all.end(), [](const Migration& a, const Migration& b) { return a.id < b.id; });
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].id != static_cast<std::int64_t>(i) + 1)
      return base::make_error(
          Code::kArgument,
          title(all[i]) + ": migration " + std::to_string(i + 1) +
              (all[i].id <= static_cast<std::int64_t>(i) ? " is there twice" : " is missing before it") +
              "; number them 1, 2, 3, ... without gaps");
  return all;
}

Result<base::Connection> open_database(const std::string& database, const std::optional<base::NodeId>& node,
                                       int flags) {
  HQL_ASSIGN(db, open_connection(uri_of(database, node), flags | SQLITE_OPEN_URI, "hiqlite"));
  sqlite3_extended_result_codes(db.get(), 1);
  sqlite3_busy_timeout(db.get(), kBusyMs);
  return std::move(db);
}

// Of the value of a PRAGMA.
bool is_on(const char* value) {
  constexpr std::array kOn = {"1", "on", "true", "yes"};
  return std::any_of(kOn.begin(), kOn.end(), [&](const char* word) { return sqlite3_stricmp(value, word) == 0; });
}

// One connection, while it migrates.
class Migrating {
 public:
  Migrating(sqlite3* db, sqlite3* caller) : db_(db) {
    sqlite3_db_config(caller, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys_);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys_, nullptr);
  }

  Status run(const std::string& sql, const std::string& what) {
    vfs::set_last_error({});
    if (sqlite3_exec(db_, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK) return {};
    return error(what);
  }

  // Whether it was applied by this call.
  Result<bool> apply(const Migration& migration) {
    HQL_TRY(run("BEGIN IMMEDIATE", title(migration)));
    auto applied = apply_inside(migration);
    if (!applied || !*applied) {
      if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
      return applied;
    }
    if (const Status committed = run("COMMIT", title(migration)); !committed) {
      if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
      return committed.error();
    }
    return true;
  }

 private:
  Result<bool> apply_inside(const Migration& migration) {
    HQL_TRY(run(kTable, title(migration)));
    HQL_ASSIGN(find, prepare("SELECT name, hash FROM _migrations WHERE id = ?1"));
    sqlite3_bind_int64(find.get(), 1, migration.id);
    const std::string hash = hash_of(migration.sql);
    if (sqlite3_step(find.get()) == SQLITE_ROW) {
      if (base::column_text(find.get(), 1) == hash) return false;
      return base::make_error(Code::kRefused,
                              title(migration) + " was applied with another text (as \"" +
                                  base::column_text(find.get(), 0) +
                                  "\"); give it back its text, and put the change into a new migration");
    }
    find.reset();
    sqlite3_set_authorizer(db_, authorize, this);
    const Status ran = run(migration.sql, title(migration));
    sqlite3_set_authorizer(db_, nullptr, nullptr);
    if (ran && !savepoints_.empty()) refused_ = "it ends with an open SAVEPOINT; add its RELEASE";
    if (refused_ != nullptr)
      return base::make_error(Code::kArgument, title(migration) + ": " + refused_ + "; nothing of it was applied");
    if (!ran) return ran.error();
    HQL_ASSIGN(note, prepare("INSERT INTO _migrations (id, name, ts, hash) VALUES (?1, ?2, CAST(strftime('%s', 'now') "
                             "AS INTEGER), ?3)"));
    sqlite3_bind_int64(note.get(), 1, migration.id);
    sqlite3_bind_text(note.get(), 2, migration.name.c_str(), -1, SQLITE_TRANSIENT);
    sqlite3_bind_text(note.get(), 3, hash.c_str(), -1, SQLITE_TRANSIENT);
    if (sqlite3_step(note.get()) != SQLITE_DONE) return error(title(migration));
    return true;
  }

  static int authorize(void* raw, int action, const char* name, const char* value, const char*, const char*) {
    auto& self = *static_cast<Migrating*>(raw);
    // A COMMIT in the middle would leave a half.
    if (action == SQLITE_TRANSACTION)
      self.refused_ = "leave BEGIN, COMMIT and ROLLBACK out, each migration is one transaction";
    if (action == SQLITE_SAVEPOINT) self.follow(control_of(action, name, value));
    // SQLite ignores this PRAGMA in a transaction. A script that then rebuilds a table would delete the rows that refer to it.
    if (action == SQLITE_PRAGMA && self.foreign_keys_ != 0 && value != nullptr &&
        sqlite3_stricmp(name, "foreign_keys") == 0 && !is_on(value))
      self.refused_ = "a migration cannot turn foreign keys off; run PRAGMA foreign_keys = OFF before hql_migrate()";
    return self.refused_ != nullptr ? SQLITE_DENY : SQLITE_OK;
  }

  // Each statement runs right after it is compiled, and an error ends the migration.
  void follow(const Control& control) {
    if (control.verb == Control::Verb::kSavepoint) return savepoints_.push_back(control.name);
    while (!savepoints_.empty() && sqlite3_stricmp(savepoints_.back().c_str(), control.name.c_str()) != 0)
      savepoints_.pop_back();
    if (!savepoints_.empty() && control.verb == Control::Verb::kRelease) savepoints_.pop_back();
  }

  Result<base::Compiled> prepare(const char* sql) {
    base::Compiled statement = base::compile(db_, sql);
    if (!statement) return error("_migrations");
    return statement;
  }

  [[nodiscard]] base::Error error(const std::string& what) const {
    base::Error ours = last_error(db_);
    ours.message = what + ": " + ours.message;
    return ours;
  }

  sqlite3* const db_;
  int foreign_keys_ = 0;
  std::vector<std::string> savepoints_;  // that the script has open
  const char* refused_ = nullptr;        // why authorize() has ended the script
};

}  // namespace

Result<std::vector<Migration>> migrations_in(const std::string& folder) {
  base::Env& env = base::posix_env();
  HQL_ASSIGN(names, env.list(folder));
  std::vector<Migration> all;
  for (const std::string& name : names) {
    if (!name.ends_with(".sql")) continue;
    std::string path = folder;
    path.append("/").append(name);
    const std::size_t line = name.find('_');
    Migration migration;
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), migration.id);
    if (line == std::string::npos || error != std::errc() || end != name.data() + line)
      return base::make_error(Code::kArgument, path + ": expected a name such as \"3_add_users.sql\"");
    migration.name = name.substr(line + 1, name.size() - line - 5);
    HQL_ASSIGN(bytes, base::read_file(env, path, kScriptMax));
    migration.sql = base::text_of(bytes);
    all.push_back(std::move(migration));
  }
  if (all.empty()) return base::make_error(Code::kNotFound, "\"" + folder + "\" has no file such as \"1_init.sql\"");
  return in_order(std::move(all));
}

Result<std::vector<Migration>> migrations_of_json(const std::string& text) {
  HQL_ASSIGN(json, base::read_json(text, "hql_migrate()"));
  if (!json.is_array()) json = Json::array({nullptr});  // reported below, like a wrong element
  std::vector<Migration> all;
  for (const Json& one : json) {
    const bool whole = one.is_object() && one.contains("id") && one["id"].is_number_integer() && one.contains("sql") &&
                       one["sql"].is_string();
    if (!whole)
      return base::make_error(
          Code::kArgument,
          "hql_migrate(): expected a folder, or [{\"id\":1,\"name\":\"init\",\"sql\":\"CREATE ...\"}, ...]");
    all.push_back({one["id"], one.contains("name") && one["name"].is_string() ? one["name"] : "", one["sql"]});
  }
  return in_order(std::move(all));
}

Result<int> migrate(sqlite3* caller, const std::string& database, const std::optional<base::NodeId>& node,
                    const std::vector<Migration>& migrations) {
  HQL_ASSIGN(db, open_database(database, node, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE));
  int applied = 0;
  Migrating migrating(db.get(), caller);
  for (const Migration& migration : migrations) {
    HQL_ASSIGN(now, migrating.apply(migration));
    applied += now ? 1 : 0;
  }
  return applied;
}

Result<std::string> applied_migrations(sqlite3* db) {
  Json rows = Json::array();
  const base::Compiled compiled = base::compile(db, "SELECT id, name, hash, ts FROM main._migrations ORDER BY id");
  sqlite3_stmt* const statement = compiled.get();
  while (compiled && sqlite3_step(statement) == SQLITE_ROW)
    rows.push_back({{"id", sqlite3_column_int64(statement, 0)},
                    {"name", base::column_text(statement, 1)},
                    {"hash", base::column_text(statement, 2)},
                    {"applied_at", sqlite3_column_int64(statement, 3)}});
  return base::dump_json(rows);
}

Result<std::string> applied_migrations(const std::string& database, const std::optional<base::NodeId>& node) {
  const auto db = open_database(database, node, SQLITE_OPEN_READWRITE);
  if (db) return applied_migrations(db->get());
  if (db.error().code == Code::kNotFound) return std::string("[]");
  return db.error();
}

}  // namespace exec
