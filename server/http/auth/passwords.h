// Passwords: whether a password is the right one. To look at an Argon2id hash takes tens of milliseconds and 64 MiB, so a lane of its own does it,
// one after the other, and what it found is remembered for a while under a keyed hash. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"
#include "net/crypto.h"

namespace http {

// The Argon2id hash of a password, for the users file. kNotFound: libsodium is not installed. Takes tens of milliseconds.
base::Result<std::string> hash_password(const std::string& password);
// Whether libsodium is there. Only those who hash passwords need it.
bool can_hash();
// In a time that tells nothing about where they differ, nor about their length.
bool same_secret(const std::string& left, const std::string& right);

class Passwords {
 public:
  static constexpr base::Micros kRememberTime = 600 * base::kSecond;  // a right one; a wrong one: a few seconds
  static constexpr std::size_t kRememberedMax = 10'000;
  static constexpr std::size_t kWaitingMax = 64;
  static constexpr std::size_t kWaitingOfOneMax = 16;  // of one address, so that nobody keeps the others out

  enum class Answer : std::uint8_t {
    kRight,
    kWrong,
    kLater,  // `again` is called, on any thread, when it is known: ask once more then
    kBusy,   // too many wait
  };

  Passwords();
  // What still waits is dropped.
  ~Passwords();
  Passwords(const Passwords&) = delete;
  Passwords& operator=(const Passwords&) = delete;

  // `stored`: as the users file has it. `address`: who asks.
  Answer check(const std::string& stored, const std::string& given, const std::string& address, base::Micros now,
               const base::Task& again);

 private:
  struct Known {
    bool right = false;
    base::Micros until = 0;
  };
  struct Waiting {
    std::string address;
    std::vector<base::Task> again;
  };
  void find_out(const net::Digest& name, const std::string& stored, const std::string& given);
  void forget_some(base::Micros now) REQUIRES(mutex_);

  net::Digest key_{};  // of this process
  base::Mutex mutex_;
  bool stopping_ GUARDED_BY(mutex_) = false;
  std::map<net::Digest, Known> known_ GUARDED_BY(mutex_);
  std::map<net::Digest, Waiting> waiting_ GUARDED_BY(mutex_);
  std::unique_ptr<base::ThreadLane> lane_ GUARDED_BY(mutex_);  // begins with the first hash
};

}  // namespace http
