// See base64.h.
#include "base/text/base64.h"

#include <openssl/evp.h>

#include <algorithm>

namespace base {

std::string base64(ByteView bytes) {
  std::string out((bytes.size() + 2) / 3 * 4, '\0');  // OpenSSL also writes the string's own terminator
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()), reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  return out;
}

// OpenSSL takes "=" for a zero digit wherever it stands, and skips white space at both ends. The result is shorter then.
bool decode_base64(std::string_view text, Bytes& out) {
  const std::string_view padding = text.substr(std::min(text.find('='), text.size()));
  if (text.size() % 4 != 0 || !std::string_view("==").starts_with(padding)) return false;
  out.resize(text.size() / 4 * 3);
  const int size = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                   reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
  if (size != static_cast<int>(out.size())) return false;
  out.resize(out.size() - padding.size());
  return true;
}

}  // namespace base
