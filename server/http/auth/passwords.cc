// See passwords.h. libsodium is loaded when the first hash is met: a program that loads our extension does not need it.
#include "server/http/auth/passwords.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "server/http/auth/users.h"

namespace http {
namespace {

constexpr base::Micros kWrongTime = 5 * base::kSecond;

// What of <sodium.h> is used here.
constexpr std::size_t kHashSize = 128;                  // crypto_pwhash_STRBYTES
constexpr unsigned long long kRounds = 2;               // crypto_pwhash_OPSLIMIT_INTERACTIVE
constexpr std::size_t kMemory = std::size_t{64} << 20;  // crypto_pwhash_MEMLIMIT_INTERACTIVE
struct Sodium {
  int (*make)(char* out, const char* password, unsigned long long size, unsigned long long rounds,
              std::size_t memory) = nullptr;
  int (*verify)(const char* hash, const char* password, unsigned long long size) = nullptr;
};

Sodium load() {
  void* library = nullptr;
  for (const char* const name : {"libsodium.so.23", "libsodium.so.26"})
    if (library == nullptr) library = ::dlopen(name, RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) return {};
  const auto begin = reinterpret_cast<int (*)()>(::dlsym(library, "sodium_init"));
  Sodium found;
  found.make = reinterpret_cast<decltype(found.make)>(::dlsym(library, "crypto_pwhash_str"));
  found.verify = reinterpret_cast<decltype(found.verify)>(::dlsym(library, "crypto_pwhash_str_verify"));
  const bool whole = begin != nullptr && found.make != nullptr && found.verify != nullptr && begin() >= 0;
  return whole ? found : Sodium{};
}

const Sodium& sodium() {
  static const Sodium loaded = load();
  return loaded;
}

}  // namespace

bool can_hash() { return sodium().verify != nullptr; }

base::Result<std::string> hash_password(const std::string& password) {
  if (!can_hash())
    return base::make_error(base::Code::kNotFound,
                            "libsodium, which hashes passwords, is not installed (Debian: libsodium23)");
  std::array<char, kHashSize> hash{};
  if (sodium().make(hash.data(), password.data(), password.size(), kRounds, kMemory) == 0)
    return std::string(hash.data());
  return base::make_error(base::Code::kFull, "there is no memory to hash a password; it takes 64 MiB");
}

bool same_secret(const std::string& left, const std::string& right) {
  const auto one = net::sha256(base::view_of(left));
  const auto other = net::sha256(base::view_of(right));
  return one && other && net::equal_secret(*one, *other);
}

Passwords::Passwords() {
  if (const auto filled = net::fill_random(key_); !filled) base::log_warn("http: " + filled.error().message);
}

Passwords::~Passwords() {
  std::unique_ptr<base::ThreadLane> lane;
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    lane = std::move(lane_);
  }
  if (lane) lane->stop();
}

Passwords::Answer Passwords::check(const std::string& stored, const std::string& given, const std::string& address,
                                   base::Micros now, const base::Task& again) {
  if (!is_hash(stored)) return same_secret(stored, given) ? Answer::kRight : Answer::kWrong;
  const auto name = net::hmac_sha256(key_, base::view_of(stored + '\0' + given));
  if (!name) return Answer::kBusy;
  const base::MutexLock lock(mutex_);
  if (const auto found = known_.find(*name); found != known_.end() && found->second.until > now)
    return found->second.right ? Answer::kRight : Answer::kWrong;
  if (const auto found = waiting_.find(*name); found != waiting_.end()) {
    found->second.again.push_back(again);
    return Answer::kLater;
  }
  const auto of_one =
      std::count_if(waiting_.begin(), waiting_.end(), [&](const auto& each) { return each.second.address == address; });
  if (waiting_.size() >= kWaitingMax || static_cast<std::size_t>(of_one) >= kWaitingOfOneMax) return Answer::kBusy;
  waiting_[*name] = {address, {again}};
  if (!lane_) {
    const auto failed = [](const std::string& what) { base::log_error("http: a login was aborted: " + what); };
    lane_ = base::ThreadLane::start("hql-http-login", failed, base::ThreadLane::Urgency::kPatient);
  }
  lane_->post([this, name = *name, stored, given] { find_out(name, stored, given); });
  return Answer::kLater;
}

void Passwords::find_out(const net::Digest& name, const std::string& stored, const std::string& given) {
  {
    const base::MutexLock lock(mutex_);
    if (stopping_) return;
  }
  const bool right = can_hash() && sodium().verify(stored.c_str(), given.data(), given.size()) == 0;
  std::vector<base::Task> again;
  {
    const base::MutexLock lock(mutex_);
    const base::Micros now = base::posix_env().now();
    forget_some(now);
    known_[name] = {right, now + (right ? kRememberTime : kWrongTime)};
    const auto found = waiting_.find(name);
    again = std::move(found->second.again);
    waiting_.erase(found);
  }
  for (const base::Task& each : again) each();
}

void Passwords::forget_some(base::Micros now) {
  if (known_.size() < kRememberedMax) return;
  std::erase_if(known_, [now](const auto& each) { return each.second.until <= now; });
  if (known_.size() >= kRememberedMax) known_.clear();  // who logs in again waits a moment
}

}  // namespace http
