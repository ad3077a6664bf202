// Keeps the credentials of one source current: it fetches them at the first request, and renews them before they expire.
// Any thread. One caller renews; the others go on with the old credentials, or wait for it if these have expired.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "net/http_client.h"
#include "server/backup/s3/s3_credential_source.h"

namespace backup {

class CredentialCache {
 public:
  // Does not connect. The stores of a process share the cache of a source that is not fixed: a store often lives for one call only.
  // Errors: those of find_credential_source().
  static base::Result<std::shared_ptr<CredentialCache>> open(const S3Place& place);
  explicit CredentialCache(CredentialSource source) : source_(std::move(source)) {}

  [[nodiscard]] const CredentialSource& source() const { return source_; }
  // Credentials for `request`, which also gives the stop flags and the authorities. A renewal that fails is only logged while the old
  // credentials are valid. kIo: worth another try. kPermission: the issuer refuses. kConfig: a file is missing or wrong. kStopped.
  base::Result<Credentials> get(const net::HttpRequest& request);
  // What get() returned last, without waiting.
  Credentials last();
  // The server says that `refused` have expired. False: the source has no others.
  bool expire(const Credentials& refused);

 private:
  struct Lease {
    Credentials credentials;
    base::Micros renew_at = 0;  // both on the scale of base::now()
    base::Micros valid_until = 0;
  };

  [[nodiscard]] base::Result<Lease> fetch(const net::HttpRequest& request) const;
  base::Result<Credentials> accept(base::Result<Lease> fetched) REQUIRES(mutex_);

  const CredentialSource source_;
  base::Mutex mutex_;
  base::CondVar renewed_;
  Lease lease_ GUARDED_BY(mutex_);
  bool renewing_ GUARDED_BY(mutex_) = false;
  bool warned_ GUARDED_BY(mutex_) = false;  // of the renewal that is due
};

// How long after their issue credentials that are valid for `life` are renewed.
base::Micros renewal_delay(base::Micros life);
// A text of a server as a part of our messages: one short line, without any of `secrets`.
std::string quotable(std::string text, std::initializer_list<std::string_view> secrets);
// Empty when it is not set.
std::string aws_variable(const char* name);

}  // namespace backup
