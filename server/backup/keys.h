// Keys: what backups are encrypted with. Several may be known, so that old backups can be read after the key was changed; one is used for new ones.
// Value type, any thread.
#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"

namespace backup {

using Key = std::array<std::byte, 32>;

class Keys {
 public:
  // `given`: "id/base64 of 32 bytes" each, as hiqlite has them in enc_keys. `active`: the id for new backups; "" with keys: the first one.
  // kConfig names the id, never the key.
  static base::Result<Keys> parse(const std::vector<std::string>& given, const std::string& active);

  [[nodiscard]] const std::string& active() const { return active_; }  // "": nothing is encrypted
  // kConfig: no such key is known here.
  [[nodiscard]] base::Result<Key> find(const std::string& id) const;

 private:
  std::map<std::string, Key> keys_;
  std::string active_;
};

}  // namespace backup
