// TlsErrors: what OpenSSL says of the calls in its scope. Each thread has one queue of errors, and some of the threads that call us belong to the
// host, which may use OpenSSL too. So an object of this type stands at the beginning of each of our functions that use it, and leaves the host's
// errors as they were. Any thread.
#pragma once

#include <string>

namespace net {

class TlsErrors {
 public:
  TlsErrors();
  ~TlsErrors();
  TlsErrors(const TlsErrors&) = delete;
  TlsErrors& operator=(const TlsErrors&) = delete;

  // The newest error, or "out of memory" where OpenSSL has said nothing.
  [[nodiscard]] std::string text() const;
};

}  // namespace net
