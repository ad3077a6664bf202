// UsersFile: the users as `api_users_file` has them now. Whoever asks has it looked at, at most once in a while, and read again when it has changed.
// A new version with a mistake changes nothing: the users from before stay, and the node says what is wrong. On the loop of the server.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>

#include "base/ids.h"
#include "server/http/auth/users.h"

namespace http {

class UsersFile {
 public:
  static constexpr base::Micros kLookEvery = base::kSecond / 2;
  using Tell = std::function<void(const std::string&)>;

  // `path` "": there is no such file, and no user. `tell` is told, for people, what was read and what is wrong; may be empty. Reads the file.
  UsersFile(std::string path, Tell tell);
  [[nodiscard]] bool configured() const { return !path_.empty() || read_; }
  // The users of `api_users`.
  void use_unless_file(SharedUsers users);
  // Never null. Another pointer: the file was read again.
  const SharedUsers& users(base::Micros now);
  // The same without a look at the file.
  [[nodiscard]] const SharedUsers& known() const { return users_; }
  // What is wrong with the file as it is now; "": nothing.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

 private:
  using Stamp = std::array<std::int64_t, 6>;
  void look();
  void wrong(const std::string& what, const std::string& so);

  const std::string path_;
  const Tell tell_;
  SharedUsers users_ = std::make_shared<const Users>();
  Stamp stamp_{};  // of the version that was read last, good or not
  bool read_ = false;
  std::string trouble_;
  base::Micros looked_ = 0;
};

}  // namespace http
