// See text_functions.h. The odd cases are SQLite's (func.c): a text may have any bytes, and a character is what SQLite takes for one.
#include "exec/sandbox/text_functions.h"

#include <cstdint>
#include <cstring>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <vector>

#include "base/sqlite_handle.h"

namespace exec {
namespace {

using std::string_view;

// As for SQLite's own functions: they may be in an index, a generated column, a trigger or a view.
constexpr int kFlags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
constexpr std::size_t kAskEach = std::size_t{1} << 16;  // comparisons between two questions to `stop`

enum Sides : unsigned { kLeft = 1, kRight = 2 };

struct Context {
  int (*stop)(void*) = nullptr;
  void* context = nullptr;
  unsigned sides = 0;             // of a trim
  bool empty_gives_text = false;  // replace() of nothing: a text, or the value as it is (older versions)
};
const Context& context_of(sqlite3_context* context) { return *static_cast<const Context*>(sqlite3_user_data(context)); }

struct FreeValue {
  void operator()(sqlite3_value* value) const { sqlite3_value_free(value); }
};
using OwnValue = std::unique_ptr<sqlite3_value, FreeValue>;

bool continues(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) == 0x80; }

// Without data: the value is NULL, or memory ran out.
string_view text_of(sqlite3_value* value) {
  const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(value));
  return {text, text != nullptr ? static_cast<std::size_t>(sqlite3_value_bytes(value)) : 0};
}

void give(sqlite3_context* context, string_view text) {
  sqlite3_result_text64(context, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

// The place of the first `part`, from 1, in characters or bytes; 0: there is none.
std::int64_t place_of(string_view all, string_view part, bool characters) {
  if (part.empty()) return 1;
  if (part.size() > all.size()) return 0;
  if (characters && continues(part.front())) return all.starts_with(part) ? 1 : 0;  // no other character begins so
  const auto* const found = static_cast<const char*>(::memmem(all.data(), all.size(), part.data(), part.size()));
  if (found == nullptr) return 0;
  if (!characters) return found - all.data() + 1;
  std::int64_t place = 1;
  for (const char* at = all.data(); at != found;) place += continues(*++at) ? 0 : 1;
  return place;
}

void instr(sqlite3_context* context, int, sqlite3_value** values) noexcept {
  const int types[] = {sqlite3_value_type(values[0]), sqlite3_value_type(values[1])};
  if (types[0] == SQLITE_NULL || types[1] == SQLITE_NULL) return;
  if (types[0] == SQLITE_BLOB && types[1] == SQLITE_BLOB) {
    const auto bytes = [](sqlite3_value* value) {
      const auto* const data = static_cast<const char*>(sqlite3_value_blob(value));
      return string_view(data, data != nullptr ? static_cast<std::size_t>(sqlite3_value_bytes(value)) : 0);
    };
    return sqlite3_result_int64(context, place_of(bytes(values[0]), bytes(values[1]), false));
  }
  // To read a blob as text changes its type, also for who uses the value next.
  const bool mixed = types[0] == SQLITE_BLOB || types[1] == SQLITE_BLOB;
  const OwnValue all(mixed ? sqlite3_value_dup(values[0]) : nullptr);
  const OwnValue part(mixed ? sqlite3_value_dup(values[1]) : nullptr);
  if (mixed && (!all || !part)) return sqlite3_result_error_nomem(context);
  const string_view text = text_of(mixed ? all.get() : values[0]);
  const string_view wanted = text_of(mixed ? part.get() : values[1]);
  if (text.data() == nullptr || wanted.data() == nullptr) return sqlite3_result_error_nomem(context);
  sqlite3_result_int64(context, place_of(text, wanted, true));
}

void replace(sqlite3_context* context, int, sqlite3_value** values) noexcept {
  const string_view text = text_of(values[0]);
  if (text.data() == nullptr) return;
  const string_view old = text_of(values[1]);
  if (old.data() == nullptr) return;
  if (*old.data() == '\0')
    return context_of(context).empty_gives_text ? give(context, text) : sqlite3_result_value(context, values[0]);
  const string_view by = text_of(values[2]);
  if (by.data() == nullptr) return;
  const auto size_max =
      static_cast<std::size_t>(sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1));
  try {
    std::string out;
    string_view rest = text;
    while (const void* const found = ::memmem(rest.data(), rest.size(), old.data(), old.size())) {
      const auto before = static_cast<std::size_t>(static_cast<const char*>(found) - rest.data());
      out.append(rest.substr(0, before)).append(by);
      rest.remove_prefix(before + old.size());
      if (out.size() > size_max) return sqlite3_result_error_toobig(context);
    }
    if (rest.size() == text.size()) return give(context, text);
    give(context, out.append(rest));
  } catch (const std::bad_alloc&) {
    sqlite3_result_error_nomem(context);
  }
}

std::vector<string_view> characters_of(const char* text) {
  std::vector<string_view> out;
  while (*text != '\0') {
    const char* const begin = text;
    if (static_cast<unsigned char>(*text++) >= 0xc0)
      while (continues(*text)) ++text;
    out.emplace_back(begin, static_cast<std::size_t>(text - begin));
  }
  return out;
}

void trim(sqlite3_context* context, int, sqlite3_value** values) noexcept {
  string_view text = text_of(values[0]);
  if (text.data() == nullptr) return;
  const string_view set = text_of(values[1]);
  if (set.data() == nullptr) return;
  const Context& how = context_of(context);
  std::size_t compared = 0;
  try {
    const std::vector<string_view> characters = characters_of(set.data());
    for (const Sides side : {kLeft, kRight}) {
      if ((how.sides & side) == 0) continue;
      for (bool found = true; found && !text.empty();) {
        found = false;
        for (const string_view each : characters) {
          if (++compared % kAskEach == 0 && how.stop(how.context) != 0)
            return sqlite3_result_error_code(context, SQLITE_INTERRUPT);
          found = side == kLeft ? text.starts_with(each) : text.ends_with(each);
          if (!found) continue;
          side == kLeft ? text.remove_prefix(each.size()) : text.remove_suffix(each.size());
          break;
        }
      }
    }
    give(context, text);
  } catch (const std::bad_alloc&) {
    sqlite3_result_error_nomem(context);
  }
}

// What replace(1, '', '') is: a text since some version of SQLite.
bool empty_gives_text(sqlite3* db) {
  const base::Compiled statement = base::compile(db, "SELECT typeof(replace(1, '', '')) = 'text'");
  return statement && sqlite3_step(statement.get()) == SQLITE_ROW && sqlite3_column_int(statement.get(), 0) != 0;
}

}  // namespace

void replace_text_functions(sqlite3* db, int (*stop)(void*), void* context) {
  struct Row {
    const char* name;
    int arguments;
    unsigned sides;
    void (*call)(sqlite3_context*, int, sqlite3_value**);
  };
  const bool text = empty_gives_text(db);
  for (const Row& row : {Row{"instr", 2, 0, instr}, Row{"replace", 3, 0, replace}, Row{"ltrim", 2, kLeft, trim},
                         Row{"rtrim", 2, kRight, trim}, Row{"trim", 2, kLeft | kRight, trim}})
    sqlite3_create_function_v2(db, row.name, row.arguments, kFlags, new Context{stop, context, row.sides, text},
                               row.call, nullptr, nullptr, [](void* made) { delete static_cast<Context*>(made); });
}

}  // namespace exec
