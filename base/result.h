// Result<T>: a value or an Error. Expected failures only; programmer errors are CHECK (base/check.h).
// The member names are those of std::expected. Value types, any thread.
#pragma once

#include <memory>
#include <new>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/code.h"

namespace base {

struct ErrorFacts;  // base/error_facts.h

struct Error {
  Code code = Code::kInternal;
  std::string message;  // names the thing, the wrong value and what to do; without the prefix "hiqlite: HQL_X: "
  int sqlite_code = 0;  // kSql only: SQLite's own extended code
  // Read them with facts_of(). Null: there are none. The copies of an error share them.
  std::shared_ptr<const ErrorFacts> facts = nullptr;
};

// "hiqlite: HQL_<CODE>: text", or the plain text for kSql.
std::string to_string(const Error& error);
// `cold`: the compiler moves the code that builds and returns an error out of the way. A commit runs on a processor whose caches the
// sync has emptied, so its time depends on how much code it touches.
[[gnu::cold]] Error make_error(Code code, std::string message);
[[gnu::cold]] Error make_error(Code code, const char* message);

// Every function that returns or tests a Result needs these three. As calls they are compiled once.
namespace detail {
[[gnu::cold]] void construct_error(Error* place, const Error& error);
[[gnu::cold]] void construct_error(Error* place, Error&& error) noexcept;
[[gnu::cold]] void destroy_error(Error* error) noexcept;
}  // namespace detail

// A plain union: std::variant instantiates about 60 functions for each T, in each unit of the build.
template <class T>
class [[nodiscard]] Result {
 public:
  using value_type = T;
  Result(T value) : held_value(std::move(value)), has_value_(true) {}  // NOLINT: implicit by design
  [[gnu::cold]] Result(const Error& error) { detail::construct_error(&held_error, error); }        // NOLINT
  [[gnu::cold]] Result(Error&& error) { detail::construct_error(&held_error, std::move(error)); }  // NOLINT
  Result(const Result& other) requires std::is_copy_constructible_v<T> { construct(other); }
  // NOLINTNEXTLINE(performance-noexcept-move-constructor): as T's
  Result(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T>) { construct(std::move(other)); }
  Result& operator=(Result other) noexcept {
    static_assert(std::is_nothrow_move_constructible_v<T>, "a move that throws would leave neither value nor error");
    destroy();
    construct(std::move(other));
    return *this;
  }
  ~Result() { destroy(); }

  [[nodiscard]] bool has_value() const { return has_value_; }
  explicit operator bool() const { return has_value_; }
  T& value() & {
    CHECK(has_value_);
    return held_value;
  }
  const T& value() const& {
    CHECK(has_value_);
    return held_value;
  }
  T&& value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  [[nodiscard]] const Error& error() const {
    CHECK(!has_value_);
    return held_error;
  }

 private:
  template <class Other>
  void construct(Other&& other) {
    has_value_ = other.has_value_;
    if (has_value_) {
      ::new (static_cast<void*>(&held_value)) T(static_cast<Other&&>(other).held_value);
    } else {
      detail::construct_error(&held_error, static_cast<Other&&>(other).held_error);
    }
  }
  void destroy() noexcept {
    if (has_value_) {
      held_value.~T();
    } else {
      detail::destroy_error(&held_error);
    }
  }

  union {
    T held_value;
    Error held_error;
  };
  bool has_value_ = false;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() : result_(Nothing{}) {}
  [[gnu::cold]] Result(const Error& error) : result_(error) {}        // NOLINT: implicit by design
  [[gnu::cold]] Result(Error&& error) : result_(std::move(error)) {}  // NOLINT
  [[nodiscard]] bool has_value() const { return result_.has_value(); }
  explicit operator bool() const { return has_value(); }
  [[nodiscard]] const Error& error() const { return result_.error(); }

 private:
  struct Nothing {};
  Result<Nothing> result_;
};

using Status = Result<void>;
inline Status ok() { return {}; }

}  // namespace base

// Returns the error of `expression` from the calling function; for Status.
#define HQL_TRY(expression)                                               \
  do {                                                                    \
    if (auto hql_try_ = (expression); !hql_try_) return hql_try_.error(); \
  } while (false)
// Declares `name` with the value of `expression`, or returns its error.
// NOLINTBEGIN(bugprone-macro-parentheses): the name that is declared
#define HQL_ASSIGN(name, expression)                  \
  auto name##_result_ = (expression);                 \
  if (!name##_result_) return name##_result_.error(); \
  auto& name = *name##_result_
// NOLINTEND(bugprone-macro-parentheses)
