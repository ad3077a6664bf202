// See keys.h.
#include "server/backup/keys.h"

#include <sodium.h>

#include "base/error_facts.h"

namespace backup {

using base::Code;
using base::Result;

Result<Keys> Keys::parse(const std::vector<std::string>& given, const std::string& active) {
  Keys keys;
  for (const std::string& one : given) {
    const std::size_t slash = one.find('/');
    const std::string id = one.substr(0, slash);
    if (slash == std::string::npos || id.empty() || id.size() > 64)
      return base::key_error(Code::kConfig, "enc_keys",
                             ": expected \"name/key\", the key being 32 bytes in base64, for example with the "
                             "output of `openssl rand -base64 32`");
    Key key;
    std::size_t size = 0;
    const std::string text = one.substr(slash + 1);
    const int read = sodium_base642bin(reinterpret_cast<unsigned char*>(key.data()), key.size(), text.data(),
                                       text.size(), "\n\r ", &size, nullptr, sodium_base64_VARIANT_ORIGINAL);
    // Base64 has slashes too. When the name was forgotten, `id` is a part of the secret, so it is not quoted.
    if (read != 0 || size != key.size())
      return base::key_error(Code::kConfig, "enc_keys",
                             ": key number " + std::to_string(keys.keys_.size() + 1) +
                                 " is not a name, a slash and 32 bytes in base64; `openssl rand -base64 32` makes one");
    if (!keys.keys_.emplace(id, key).second)
      return base::key_error(Code::kConfig, "enc_keys", ": there are two keys of the name \"" + id + "\"");
    if (keys.active_.empty()) keys.active_ = id;
  }
  if (active.empty()) return keys;
  if (keys.keys_.count(active) == 0)
    return base::key_error(Code::kConfig, "enc_key_active", ": there is no key \"" + active + "\" in enc_keys");
  keys.active_ = active;
  return keys;
}

Result<Key> Keys::find(const std::string& id) const {
  const auto it = keys_.find(id);
  if (it != keys_.end()) return it->second;
  return base::make_error(
      Code::kConfig, "the backup is encrypted with the key \"" + id + "\", which is not in enc_keys; add it there");
}

}  // namespace backup
