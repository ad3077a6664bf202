// See sqlite_fields.h. The fields are `rc` and `zErrMsg` of `Vdbe`, and `aFunc` and `aCollSeq` of `sqlite3`.
#include "vfs/shim/sqlite_fields.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/fault.h"
#include "base/log.h"
#include "base/sqlite_handle.h"

namespace vfs {
namespace {

// The beginning of `HashElem`, and all of `CollSeq`. A table has its count, and then the pointer to its first element.
struct HashElement {
  const HashElement* next;
  const HashElement* previous;
  const char* data;
  const char* name;  // right behind the data
};
struct Collation {
  const char* name;
  std::uint8_t encoding;
  const void* argument;
  const void* compare;
  const void* destroy;
};
using Encodings = std::array<Collation, 3>;

template <class Field>
Field field_at(const void* object, std::size_t offset) {
  Field field{};
  std::memcpy(&field, static_cast<const char*>(object) + offset, sizeof(Field));
  return field;
}

template <class Field>
void set_field(void* object, std::size_t offset, Field field) {
  std::memcpy(static_cast<char*>(object) + offset, &field, sizeof(Field));
}

const HashElement* first_element(sqlite3* db, std::size_t table) {
  return static_cast<const HashElement*>(field_at<const void*>(db, table + sizeof(unsigned)));
}

// `object` is from sqlite3_malloc().
base::Bytes copy_of_object(void* object) {
  const auto* const first = static_cast<const std::byte*>(object);
  return {first, first + sqlite3_msize(object)};
}

// Nothing unless exactly one aligned field fits.
template <class Field>
std::optional<std::size_t> only_offset(std::size_t size, const std::function<bool(std::size_t)>& fits) {
  std::optional<std::size_t> found;
  for (std::size_t offset = 0; offset + sizeof(Field) <= size; offset += sizeof(Field)) {
    if (!fits(offset)) continue;
    if (found) return std::nullopt;
    found = offset;
  }
  return found;
}

// The table whose count grows with each new name that `add` gives to the connection. Its data have a size within these bounds.
std::optional<std::size_t> find_hash_table(sqlite3* db, const std::function<int(const char*)>& add,
                                           std::size_t data_size_min, std::size_t data_size_max) {
  const base::Bytes before = copy_of_object(db);
  for (const char* const name : {"hql_probe_a", "hql_probe_b", "hql_probe_c", "hql_probe_a"})
    if (add(name) != SQLITE_OK) return std::nullopt;
  const auto table = only_offset<unsigned>(before.size() - sizeof(void*), [&](std::size_t offset) {
    return (offset + sizeof(unsigned)) % sizeof(void*) == 0 &&
           field_at<unsigned>(db, offset) == field_at<unsigned>(before.data(), offset) + 3;
  });
  if (!table) return std::nullopt;
  auto left = field_at<unsigned>(db, *table);
  const HashElement* previous = nullptr;
  for (const HashElement* at = first_element(db, *table); at != nullptr; previous = at, at = at->next) {
    const std::size_t size = reinterpret_cast<std::uintptr_t>(at->name) - reinterpret_cast<std::uintptr_t>(at->data);
    if (left-- == 0 || at->previous != previous || size < data_size_min || size > data_size_max) return std::nullopt;
  }
  return left == 0 ? table : std::nullopt;
}

template <class Item>
bool is_listed(const std::vector<Item>& list, const typename std::vector<Item>::value_type& item) {
  return std::find(list.begin(), list.end(), item) != list.end();
}

}  // namespace

int SqliteFields::result_of(sqlite3_stmt* statement) const { return field_at<int>(statement, code_); }

void SqliteFields::set_result(sqlite3_stmt* statement, int code) const {
  set_field(statement, code_, code);
  char* const text = field_at<char*>(statement, text_);
  if (text == nullptr) return;
  const std::string_view words = sqlite3_errstr(code);
  const std::size_t room = std::strlen(text);
  text[words.copy(text, room)] = '\0';
  if (words.size() <= room) return;
  // The old text may be in lookaside memory, which only SQLite can free. So a statement that never runs takes it along.
  const base::Compiled carrier = base::compile(sqlite3_db_handle(statement), "BEGIN");
  char* const whole = carrier != nullptr ? sqlite3_mprintf("%s", words.data()) : nullptr;
  if (whole == nullptr) return;
  set_field(carrier.get(), text_, text);
  set_field(statement, text_, whole);
}

// The data version of a new temporary database is 1, and each commit raises it.
bool SqliteFields::may_have_temporary_objects(sqlite3* db) {
  unsigned version = 0;
  return sqlite3_file_control(db, "temp", SQLITE_FCNTL_DATA_VERSION, &version) == SQLITE_OK && version != 1;
}

std::size_t SqliteFields::function_count(sqlite3* db) const { return field_at<unsigned>(db, functions_); }

std::vector<std::string_view> SqliteFields::added_functions(sqlite3* db) const {
  std::vector<std::string_view> names;
  for (const HashElement* at = first_element(db, functions_); at != nullptr; at = at->next)
    names.emplace_back(at->name);
  return names;
}

std::vector<std::string_view> SqliteFields::added_collations(sqlite3* db) const {
  const auto is_added = [this](const Collation& each) { return !is_listed(built_in_comparisons_, each.compare); };
  std::vector<std::string_view> names;
  for (const HashElement* at = first_element(db, collations_); at != nullptr; at = at->next) {
    const auto encodings = field_at<Encodings>(at->data, 0);
    if (std::any_of(encodings.begin(), encodings.end(), is_added)) names.emplace_back(at->name);
  }
  return names;
}

// One statement succeeds, and then fails with two different errors. The host's log shows them, with the name of the table.
bool SqliteFields::find_result(sqlite3* db) {
  if (sqlite3_exec(db, "CREATE TABLE hiqlite_self_test(a NOT NULL CHECK (a))", nullptr, nullptr, nullptr) != SQLITE_OK)
    return false;
  const base::Compiled insert = base::compile(db, "INSERT INTO hiqlite_self_test VALUES (nullif(?, 2))");
  if (insert == nullptr) return false;
  const auto after_insert_of = [&insert](int value) {
    sqlite3_reset(insert.get());
    sqlite3_bind_int(insert.get(), 1, value);
    sqlite3_step(insert.get());
    return copy_of_object(insert.get());
  };
  const base::Bytes done = after_insert_of(1);
  const base::Bytes null = after_insert_of(2);
  const base::Bytes zero = after_insert_of(0);
  const auto code = only_offset<int>(done.size(), [&](std::size_t offset) {
    return field_at<int>(null.data(), offset) == SQLITE_CONSTRAINT_NOTNULL &&
           field_at<int>(zero.data(), offset) == SQLITE_CONSTRAINT_CHECK;
  });
  if (!code) return false;
  const auto text = only_offset<char*>(done.size(), [&](std::size_t offset) {
    constexpr std::uintptr_t kAddressMin = 65536;
    const auto address = field_at<std::uintptr_t>(zero.data(), offset);
    return offset / sizeof(char*) != *code / sizeof(char*) && field_at<char*>(done.data(), offset) == nullptr &&
           address >= kAddressMin && address % sizeof(char*) == 0;
  });
  if (!text || std::strcmp(field_at<char*>(insert.get(), *text), sqlite3_errmsg(db)) != 0) return false;
  code_ = *code;
  text_ = *text;
  return true;
}

// The rollback hook runs right after the VFS has heard of the rollback.
bool SqliteFields::replaces_result_of(sqlite3* db, const char* sql) const {
  const base::Compiled statement = base::compile(db, sql);
  if (statement == nullptr) return false;
  std::function<void()> replace = [&] { set_result(statement.get(), SQLITE_BUSY_RECOVERY); };
  sqlite3_rollback_hook(
      db, [](void* call) { (*static_cast<std::function<void()>*>(call))(); }, &replace);
  const auto is_replaced = [db](int rc) {
    return (rc & 0xff) == SQLITE_BUSY && std::strcmp(sqlite3_errmsg(db), sqlite3_errstr(SQLITE_BUSY)) == 0;
  };
  const bool replaced = is_replaced(sqlite3_step(statement.get())) && is_replaced(sqlite3_reset(statement.get()));
  sqlite3_rollback_hook(db, nullptr, nullptr);
  return replaced && sqlite3_get_autocommit(db) != 0;
}

bool SqliteFields::find_functions(sqlite3* db) {
  constexpr std::size_t kDefinitionSizeMax = 256;
  const auto add = [db](const char* name) {
    const auto nothing = [](sqlite3_context*, int, sqlite3_value**) {};
    return sqlite3_create_function(db, name, 1, SQLITE_UTF8, nullptr, nothing, nullptr, nullptr);
  };
  const auto table = find_hash_table(db, add, sizeof(void*), kDefinitionSizeMax);
  if (!table) return false;
  functions_ = *table;
  return add("abs") == SQLITE_OK && is_listed(added_functions(db), "abs");
}

bool SqliteFields::find_collations(sqlite3* db) {
  const auto add = [db](const char* name) {
    const auto equal = [](void*, int, const void*, int, const void*) { return 0; };
    return sqlite3_create_collation(db, name, SQLITE_UTF8, nullptr, equal);
  };
  const auto table = find_hash_table(db, add, sizeof(Encodings), sizeof(Encodings));
  if (!table) return false;
  collations_ = *table;
  for (const HashElement* at = first_element(db, collations_); at != nullptr; at = at->next) {
    if (!is_listed<std::string_view>({"BINARY", "NOCASE", "RTRIM"}, at->name)) continue;
    for (const Collation& each : field_at<Encodings>(at->data, 0)) built_in_comparisons_.push_back(each.compare);
  }
  return add("NOCASE") == SQLITE_OK && is_listed(added_collations(db), "NOCASE");
}

// Without a lock, which a forked child could find taken. Threads that come together all make the test.
const SqliteFields* SqliteFields::of_host() {
  static std::atomic<const SqliteFields*> known{nullptr};  // never destroyed
  static std::atomic<bool> failed{false};
  if (failed.load() || HQL_FAULT_POINT("shim.fields")) return nullptr;
  const SqliteFields* first = known.load();
  if (first != nullptr) return first;
  sqlite3* db = nullptr;
  const int opened = sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_PRIVATECACHE, nullptr);
  const base::Connection probe(db);
  auto fields = std::make_unique<SqliteFields>();
  // Without lookaside memory, sqlite3_msize() knows a statement. Constraints, other errors and ROLLBACK end on three paths.
  const bool works =
      opened == SQLITE_OK &&
      sqlite3_db_config(db, SQLITE_DBCONFIG_LOOKASIDE, static_cast<void*>(nullptr), 0, 0) == SQLITE_OK &&
      fields->find_result(db) && fields->replaces_result_of(db, "INSERT INTO hiqlite_self_test VALUES (0)") &&
      fields->replaces_result_of(db, "UPDATE hiqlite_self_test SET rowid = 'text'") &&
      sqlite3_exec(db, "BEGIN IMMEDIATE", nullptr, nullptr, nullptr) == SQLITE_OK &&
      fields->replaces_result_of(db, "ROLLBACK") && fields->find_functions(db) && fields->find_collations(db) &&
      sqlite3_exec(db, "CREATE TEMP TABLE t(a)", nullptr, nullptr, nullptr) == SQLITE_OK &&
      may_have_temporary_objects(db);
  if (works) return known.compare_exchange_strong(first, fields.get()) ? fields.release() : first;
  failed.store(true);
  base::tell_once(std::string("hiqlite: this build of SQLite ") + sqlite3_libversion() +
                  " has failed the self-test for group commit, so each write waits for the commit before it; use "
                  "another SQLite, or a newer libhiqlite");
  return nullptr;
}

}  // namespace vfs
