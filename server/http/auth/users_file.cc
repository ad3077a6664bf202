// See users_file.h.
#include "server/http/auth/users_file.h"

#include <sys/stat.h>

#include <cstdlib>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/placeholder.h"
#include "base/text/quoting.h"
#include "server/http/auth/passwords.h"

namespace http {
namespace {

constexpr std::size_t kSizeMax = std::size_t{4} << 20;

}  // namespace

UsersFile::UsersFile(std::string path, Tell tell) : path_(std::move(path)), tell_(std::move(tell)) {
  if (!configured()) return;
  looked_ = base::posix_env().now();
  look();
}

const SharedUsers& UsersFile::users(base::Micros now) {
  if (!path_.empty() && now - looked_ >= kLookEvery) {
    looked_ = now;
    look();
  }
  return users_;
}

void UsersFile::use_unless_file(SharedUsers users) {
  if (!path_.empty()) return;
  users_ = std::move(users);
  read_ = true;
}

// Told once: the file stays as it is until somebody changes it.
void UsersFile::wrong(const std::string& what, const std::string& so) {
  if (what == trouble_) return;
  trouble_ = what;
  if (tell_) tell_(what + so);
}

void UsersFile::look() {
  const std::string so = read_ ? "; the users from before stay" : "; only `secret_api` logs in until it is repaired";
  struct stat info {};
  if (::stat(path_.c_str(), &info) != 0) return wrong("api_users_file: " + path_ + " cannot be found", so);
  const Stamp stamp = {static_cast<std::int64_t>(info.st_ino),
                       info.st_size,
                       info.st_mtim.tv_sec,
                       info.st_mtim.tv_nsec,
                       info.st_ctim.tv_sec,
                       info.st_ctim.tv_nsec};
  if (stamp == stamp_) return;
  // Env opens no links, and Kubernetes has the files of a secret as links.
  char* const real = ::realpath(path_.c_str(), nullptr);
  const std::string file = real != nullptr ? real : path_;
  std::free(real);
  const auto text = base::read_file(base::posix_env(), file, kSizeMax);
  if (!text) return wrong("api_users_file: " + text.error().message, so);
  stamp_ = stamp;
  auto users = parse_users(std::string(base::text_of(*text)), path_);
  if (!users) return wrong(users.error().message, so);
  bool hashed = false;
  bool plain = false;
  for (const auto& [name, user] : *users) (is_hash(user.password) ? hashed : plain) |= !user.password.empty();
  for (const auto& [name, user] : *users)
    if (tell_ && base::has_placeholder(user.password))
      tell_(path_ + ": user \"" + name +
            "\": the password looks like a variable, but is taken literally; write the output of `hiqlite "
            "hash-password`");
  users_ = std::make_shared<const Users>(std::move(*users));
  trouble_.clear();
  if (hashed && !can_hash()) {
    wrong(path_ + " has hashed passwords, and libsodium, which checks them, is not installed (Debian: libsodium23)",
          "; who has one cannot log in");
  } else if (plain && (info.st_mode & S_IROTH) != 0 && tell_) {
    tell_(path_ + " has passwords, and its mode lets every user of this machine read it: chmod 600 " +
          base::shell_word(path_));
  } else if (read_ && tell_) {
    tell_(path_ + " was reloaded: " + std::to_string(users_->size()) + " users");
  }
  read_ = true;
}

}  // namespace http
