// See sql_function.h.
#include "ext/functions/sql_function.h"

#include "base/text/c_locale.h"
#include "cache/command.h"
#include "vfs/shim.h"

namespace ext {
namespace {

std::string shown(sqlite3_value* value) {
  switch (sqlite3_value_type(value)) {
    case SQLITE_NULL:
      return "NULL";
    case SQLITE_BLOB:
      return "a blob";
    default:
      break;
  }
  const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
  return text != nullptr ? "\"" + std::string(text).substr(0, 60) + "\"" : "NULL";
}

}  // namespace

void fail(sqlite3_context* context, const base::Error& error) {
  vfs::set_last_error(error);
  sqlite3_result_error(context, base::to_string(error).c_str(), -1);
  const int code = error.code == base::Code::kSql ? error.sqlite_code : base::extended_code(error.code);
  if (code != 0) sqlite3_result_error_code(context, code);
}

base::Error no_memory() {
  base::Error error = base::make_error(base::Code::kSql, "out of memory");
  error.sqlite_code = SQLITE_NOMEM;
  return error;
}

void give_text(sqlite3_context* context, const std::string& text) {
  sqlite3_result_text64(context, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

void give_value(sqlite3_context* context, const base::Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) {
    sqlite3_result_int64(context, *integer);
  } else if (const auto* real = std::get_if<double>(&value)) {
    sqlite3_result_double(context, *real);
  } else if (const auto* text = std::get_if<std::string>(&value)) {
    give_text(context, *text);
  } else if (const auto* blob = std::get_if<base::Blob>(&value)) {
    if (blob->bytes.empty())  // without a pointer it would be NULL
      sqlite3_result_zeroblob(context, 0);
    else
      sqlite3_result_blob64(context, blob->bytes.data(), blob->bytes.size(), SQLITE_TRANSIENT);
  } else {
    sqlite3_result_null(context);
  }
}

base::Status refuse_full_text(sqlite3* db, const std::string& name, const std::string& spelling) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    const char* const sql = sqlite3_stmt_busy(at) != 0 ? sqlite3_sql(at) : nullptr;
    if (sql != nullptr && base::contains_ignoring_case(sql, spelling.c_str()))
      return base::make_error(
          base::Code::kRefused,
          "a full-text table may not use " + name + "(); in a statement of your own, write the name without quotes");
  }
  return {};
}

base::Error Invocation::wrong(int position, const char* name, const std::string& text) const {
  return base::make_error(base::Code::kArgument, std::string(function_) + "(): argument " +
                                                     std::to_string(position + 1) + " (" + name + "): " + text);
}

base::Status Invocation::give(const base::Value& value) const {
  give_value(context_, value);
  return {};
}

base::Status Invocation::give_number(rpc::Call request) {
  HQL_ASSIGN(reply, target().ask(std::move(request)));
  HQL_ASSIGN(number, reply.empty() ? std::uint64_t{1} : rpc::decode_number(reply));
  return give(static_cast<std::int64_t>(number));
}

base::Result<base::Value> Invocation::value(int position) const {
  sqlite3_value* const value = values_[position];
  switch (sqlite3_value_type(value)) {
    case SQLITE_INTEGER:
      return base::Value(std::int64_t{sqlite3_value_int64(value)});
    case SQLITE_FLOAT:
      return base::Value(sqlite3_value_double(value));
    case SQLITE_TEXT: {
      const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
      if (text == nullptr) return no_memory();
      return base::Value(std::string(text, static_cast<std::size_t>(sqlite3_value_bytes(value))));
    }
    case SQLITE_BLOB: {
      // Ask for the size first. A zeroblob() gets its memory only when
      // its bytes are asked for, and becomes NULL when there is none.
      const auto size = static_cast<std::size_t>(sqlite3_value_bytes(value));
      const auto* data = static_cast<const std::byte*>(sqlite3_value_blob(value));
      if (data == nullptr && size > 0) return no_memory();
      return base::Value(base::Blob{base::Bytes(data, data + size)});
    }
    default:
      return base::Value();
  }
}

base::Result<std::string> Invocation::text(int position, const char* name) const {
  if (!has(position)) return wrong(position, name, "a text is required, got NULL");
  if (sqlite3_value_type(values_[position]) == SQLITE_BLOB) return wrong(position, name, "expected a text, got a blob");
  const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(values_[position]));
  if (text == nullptr) return no_memory();
  return std::string(text, static_cast<std::size_t>(sqlite3_value_bytes(values_[position])));
}

base::Result<std::int64_t> Invocation::integer(int position, const char* name, std::int64_t low,
                                               std::int64_t high) const {
  if (position >= count_ || sqlite3_value_numeric_type(values_[position]) != SQLITE_INTEGER)
    return wrong(position, name,
                 "expected an integer, got " + (position < count_ ? shown(values_[position]) : "nothing"));
  const std::int64_t value = sqlite3_value_int64(values_[position]);
  if (value < low || value > high)
    return wrong(position, name,
                 std::to_string(value) + " is outside " + std::to_string(low) + ".." + std::to_string(high));
  return value;
}

base::Result<std::uint32_t> Invocation::milliseconds(int position, const char* name, std::uint32_t fallback) const {
  constexpr std::int64_t kDay = 24LL * 3600 * 1000;
  if (!has(position)) return fallback;
  HQL_ASSIGN(value, integer(position, name, 0, kDay));
  return static_cast<std::uint32_t>(value);
}

base::Result<base::Micros> Invocation::time_to_live(int position) const {
  if (!has(position)) return base::Micros{0};
  HQL_ASSIGN(time_ms, integer(position, "ttl_ms", 0, cache::kTimeToLiveMax / base::kMillisecond));
  return time_ms * base::kMillisecond;
}

}  // namespace ext
