// Requests to one bucket: signs them, sends them over a pool of kept connections, retries what may pass, and puts refusals into words.
// For the other s3_* files. Any thread, also several at once; every call blocks.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "net/http_client.h"
#include "server/backup/s3/s3_credentials.h"
#include "server/backup/s3/s3_settings.h"
#include "server/backup/s3/s3_signature.h"
#include "server/backup/s3/s3_xml.h"
#include "server/backup/store/store.h"

namespace backup {

struct S3Call {
  std::string method;
  std::string key;  // relative to the prefix; empty: the bucket itself
  std::map<std::string, std::string> query = {};
  std::map<std::string, std::string> headers = {};  // names in lower case
  // As in HttpRequest.
  base::ByteView body = {};
  net::FileSlice file = {};
  net::HttpReceiver* to = nullptr;
  const std::atomic<bool>* cancelled = nullptr;
};

struct S3Answer {
  net::HttpAnswer http;
  Xml xml;  // empty when the body is not XML

  // The server may send status 200 before it knows the outcome, and put the error into the body.
  [[nodiscard]] bool succeeded() const { return http.succeeded() && xml.name != "Error"; }
  // "NoSuchKey"; empty: the answer names none.
  [[nodiscard]] const std::string& code() const { return xml["Code"].text; }
  // Whether the credentials are good, and lack the permission.
  [[nodiscard]] bool denied() const;
};

class S3Client {
 public:
  // Does not connect. kConfig: something of `place` is missing or wrong, or there are no credentials.
  static base::Result<std::unique_ptr<S3Client>> open(base::Env& env, S3Place place);

  // "bucket backups/prod/ at s3.example.com".
  [[nodiscard]] std::string name() const;
  [[nodiscard]] const std::string& prefix() const { return place_.prefix; }
  [[nodiscard]] const S3Place& place() const { return place_; }

  // The answer to the last try, also if it is a refusal. kIo: none came. kStopped. Errors of the credentials and of `call.file`.
  base::Result<S3Answer> exchange(const S3Call& call);
  // The same, with a refusal as an error.
  base::Result<S3Answer> ask(const S3Call& call);
  // Best effort, also while the node stops: one try of at most a second. The call has no body.
  void ask_briefly(const S3Call& call);

  // kNotFound: only for NoSuchKey. kConfig: no such bucket, or it is elsewhere. kPermission. Else kIo.
  [[nodiscard]] base::Error refusal(const S3Call& call, const S3Answer& answer) const;
  // kIo: the answer claims success, and lacks `expected`.
  [[nodiscard]] base::Error unexpected(const S3Call& call, const std::string& expected) const;

 private:
  // Shared with the other stores of the process.
  using SharedCredentials = std::shared_ptr<CredentialCache>;
  S3Client(base::Env& env, S3Place place, S3Endpoint endpoint, SharedCredentials credentials);

  [[nodiscard]] net::HttpRequest request_of(const S3Call& call) const;
  base::Result<S3Answer> try_once(const S3Call& call, const net::HttpRequest& request, const BodyDigests& digests);
  base::Result<S3Answer> send(const S3Call& call, net::HttpRequest request, const BodyDigests& digests,
                              const Credentials& credentials);
  bool follow_clock(const S3Answer& answer, std::int64_t signed_ahead);
  [[nodiscard]] std::string advice(const S3Call& call, const S3Answer& answer) const;
  [[nodiscard]] base::Error error_of(const S3Call& call, base::Code code, const std::string& text) const;

  base::Env& env_;
  const S3Place place_;
  const S3Endpoint endpoint_;
  const std::string ca_file_;
  const SharedCredentials credentials_;
  std::atomic<std::int64_t> server_ahead_ = 0;  // seconds that are added to the own clock in signatures
  base::Mutex mutex_;
  std::vector<std::unique_ptr<net::HttpClient>> idle_ GUARDED_BY(mutex_);
};

}  // namespace backup
