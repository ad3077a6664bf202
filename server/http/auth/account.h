// Account: what one user has used of the HTTP API since the start, and whether there is more for him now (security.md, "Users"). It stays when the
// users file is read again. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/mutex.h"
#include "server/http/auth/users.h"
#include "server/http/refusal.h"

namespace http {

// So many in a second, and as many at once after a pause. A large one is let in when there is room at all; the next ones wait for it.
class Rate {
 public:
  // 0: taken. Else how long to wait until something can be taken; nothing was. `per_second` 0: no limit.
  base::Micros take(std::uint32_t per_second, std::uint64_t count, base::Micros now);
  // Takes them also when there is no room.
  void add(std::uint32_t per_second, std::uint64_t count, base::Micros now);

 private:
  base::Micros due_ = 0;  // when everything that was taken is made up for
};

class Account {
 public:
  struct Used {
    std::uint64_t requests = 0;
    std::uint64_t refused = 0;  // by a limit or for want of a permission
    std::uint64_t statements = 0;
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;  // of answers
    base::Micros time = 0;    // of requests, from the last byte of each to the last of its answer
    std::uint32_t running = 0;
  };

  explicit Account(std::string name) : name_(std::move(name)) {}
  [[nodiscard]] const std::string& name() const { return name_; }

  // A request has come. Nothing: it may go on, and end() follows. 429: a limit refuses it.
  std::optional<Refusal> begin(const UserLimits& limits, base::Micros now);
  void end(base::Micros time);
  // Before any of them runs. 429: none may.
  std::optional<Refusal> take_statements(const UserLimits& limits, std::size_t count, base::Micros now);
  // Of a request that has more than was known when it was let in. The next requests wait for them.
  void add_statements(const UserLimits& limits, std::size_t count, base::Micros now);
  void add_rows(std::uint64_t count);
  void add_bytes(std::uint64_t count);
  void add_refused();
  [[nodiscard]] Used used() const;

 private:
  Refusal refuse(const std::string& what, base::Micros wait) REQUIRES(mutex_);

  const std::string name_;
  mutable base::Mutex mutex_;
  Used used_ GUARDED_BY(mutex_);
  Rate requests_ GUARDED_BY(mutex_);
  Rate statements_ GUARDED_BY(mutex_);
};

// The accounts of one server. On its loop.
class Accounts {
 public:
  // Made when it is asked for first.
  std::shared_ptr<Account> of(const std::string& name);
  // In the order in which they were made, so that the first ones stay the first.
  [[nodiscard]] const std::vector<std::shared_ptr<Account>>& all() const { return all_; }

 private:
  std::map<std::string, std::shared_ptr<Account>> by_name_;  // shared with the requests of that user
  std::vector<std::shared_ptr<Account>> all_;
};

}  // namespace http
