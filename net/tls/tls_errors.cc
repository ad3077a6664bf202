// A mark in OpenSSL's queue of errors; see net/tls/tls_errors.h.
#include "net/tls/tls_errors.h"

#include <openssl/err.h>

namespace net {

TlsErrors::TlsErrors() { ERR_set_mark(); }
TlsErrors::~TlsErrors() { ERR_pop_to_mark(); }

std::string TlsErrors::text() const {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  return reason != nullptr ? reason : "out of memory";
}

}  // namespace net
