// Counts and limits of one user; see server/http/auth/account.h.
#include "server/http/auth/account.h"

#include <algorithm>

namespace http {

base::Micros Rate::take(std::uint32_t per_second, std::uint64_t count, base::Micros now) {
  if (per_second == 0) return 0;
  const base::Micros each = base::kSecond / per_second;
  if (const base::Micros wait = due_ - now - (base::kSecond - each); wait > 0) return wait;
  add(per_second, count, now);
  return 0;
}

void Rate::add(std::uint32_t per_second, std::uint64_t count, base::Micros now) {
  if (per_second == 0) return;
  due_ =
      std::max(due_, now) + static_cast<base::Micros>(count * static_cast<std::uint64_t>(base::kSecond) / per_second);
}

Refusal Account::refuse(const std::string& what, base::Micros wait) {
  ++used_.refused;
  const std::string seconds = std::to_string(std::max<base::Micros>(1, (wait + base::kSecond - 1) / base::kSecond));
  return {429,
          "user \"" + name_ + "\" may have " + what + "; nothing was applied; try again in " + seconds + " s",
          {{"Retry-After", seconds}}};
}

std::optional<Refusal> Account::begin(const UserLimits& limits, base::Micros now) {
  const base::MutexLock lock(mutex_);
  if (limits.parallel != 0 && used_.running >= limits.parallel)
    return refuse(std::to_string(limits.parallel) + " requests at one time (`parallel`)", 0);
  if (const base::Micros wait = requests_.take(limits.requests_per_s, 1, now); wait > 0)
    return refuse(std::to_string(limits.requests_per_s) + " requests in a second (`requests_per_s`)", wait);
  ++used_.requests;
  ++used_.running;
  return std::nullopt;
}

void Account::end(base::Micros time) {
  const base::MutexLock lock(mutex_);
  --used_.running;
  used_.time += time;
}

std::optional<Refusal> Account::take_statements(const UserLimits& limits, std::size_t count, base::Micros now) {
  const base::MutexLock lock(mutex_);
  if (const base::Micros wait = statements_.take(limits.statements_per_s, count, now); wait > 0)
    return refuse(std::to_string(limits.statements_per_s) + " statements in a second (`statements_per_s`)", wait);
  used_.statements += count;
  return std::nullopt;
}

void Account::add_statements(const UserLimits& limits, std::size_t count, base::Micros now) {
  const base::MutexLock lock(mutex_);
  statements_.add(limits.statements_per_s, count, now);
  used_.statements += count;
}

void Account::add_rows(std::uint64_t count) {
  const base::MutexLock lock(mutex_);
  used_.rows += count;
}

void Account::add_bytes(std::uint64_t count) {
  const base::MutexLock lock(mutex_);
  used_.bytes += count;
}

void Account::add_refused() {
  const base::MutexLock lock(mutex_);
  ++used_.refused;
}

Account::Used Account::used() const {
  const base::MutexLock lock(mutex_);
  return used_;
}

std::shared_ptr<Account> Accounts::of(const std::string& name) {
  std::shared_ptr<Account>& account = by_name_[name];
  if (!account) {
    account = std::make_shared<Account>(name);
    all_.push_back(account);
  }
  return account;
}

}  // namespace http
