// See s3_client.h. The error codes are those of "Amazon S3 API Reference", "Error responses".
#include "server/backup/s3/s3_client.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <span>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/ascii.h"
#include "base/text/percent.h"

namespace backup {
namespace {

using base::Code;
using base::Result;

// Before each retry.
constexpr std::array<int, 4> kLongPausesMs = {200, 1000, 3000, 8000};
constexpr std::array<int, 1> kShortPausesMs = {100};
constexpr int kPauseSliceMs = 10;          // between two looks at the stop flags
constexpr std::int64_t kSkew = 60;         // seconds; a smaller difference is no reason to refuse a request
constexpr std::size_t kIdleCountMax = 16;  // kept connections; more than the threads that use one store

bool has_code(const S3Answer& answer, std::initializer_list<std::string_view> codes) {
  return std::find(codes.begin(), codes.end(), answer.code()) != codes.end();
}

bool has_expired(const S3Answer& answer) { return has_code(answer, {"ExpiredToken", "TokenRefreshRequired"}); }

bool has_bad_credentials(const S3Answer& answer) {
  return has_expired(answer) || has_code(answer, {"SignatureDoesNotMatch", "InvalidAccessKeyId", "InvalidToken"});
}

bool is_elsewhere(const S3Answer& answer) {
  return answer.http.status / 100 == 3 || has_code(answer, {"AuthorizationHeaderMalformed"});
}

// Whether the same request may succeed later.
bool may_pass(const Result<S3Answer>& answer) {
  if (!answer) return answer.error().code == Code::kIo;
  if (answer->succeeded()) return false;
  const long status = answer->http.status;
  if (answer->http.succeeded())
    return !has_code(*answer, {"NoSuchUpload", "InvalidPart", "InvalidPartOrder", "EntityTooSmall", "AccessDenied"});
  return (status >= 500 && status != 501) || status == 408 || status == 429 ||
         has_code(*answer, {"RequestTimeout", "SlowDown", "OperationAborted", "IncompleteBody", "BadDigest",
                            "XAmzContentSHA256Mismatch", "ThrottlingException", "KMS.ThrottlingException"});
}

// The headers to sign, besides those of the signature itself.
std::map<std::string, std::string> headers_of(const S3Call& call, const BodyDigests& digests, std::string_view bucket) {
  std::map<std::string, std::string> headers = call.headers;
  // Else libcurl adds a type to a POST, and Ceph refuses an unsigned one.
  if (call.method == "PUT" || call.method == "POST") headers.emplace("content-type", "application/octet-stream");
  // Object Lock demands this or x-amz-checksum-*, which many servers refuse. AWS's directory buckets have no lock, and refuse MD5.
  if (!digests.content_md5.empty() && !bucket.ends_with("--x-s3")) headers["content-md5"] = digests.content_md5;
  return headers;
}

// The fix for a refusal that comes from encryption, a lock or a storage class. Empty: it has another cause.
// Servers share no codes for these refusals, so the message counts too.
std::string storage_advice(const S3Call& call, const S3Answer& answer, const std::string& source) {
  const std::string said = base::lower_case(answer.code() + " " + answer.xml["Message"].text);
  const auto mentions = [&](std::initializer_list<std::string_view> words) {
    return std::any_of(words.begin(), words.end(),
                       [&](std::string_view word) { return said.find(word) != std::string::npos; });
  };
  if (mentions({"throttlingexception"})) return "try again later; an S3 Bucket Key saves requests to KMS";
  if (answer.code() == "InvalidObjectState")
    return "the object is archived; restore it on the server, and exclude backups from lifecycle rules that archive";
  if (answer.code() == "InvalidStorageClass") return "set s3_storage_class to a class of this server, or remove it";
  if (answer.code() == "InvalidRequest" && mentions({"content-md5"}))
    return "Object Lock needs Content-MD5; load OpenSSL's default provider, which has MD5, and let any proxy pass the "
           "header";
  if (mentions({"object lock", "objectlocked", "worm protected", "retentionpolicynotmet"}))
    return "the bucket forbids deleting or replacing an object; use Object Lock with versioning "
           "(docs/operations/s3.md)";
  if (answer.denied() && mentions({"kms:"}))
    return "allow kms:GenerateDataKey and kms:Decrypt on the KMS key for " + source;
  if (said.starts_with("kms") ||
      mentions({" kms", "encryption method", "server side encryption", "server-side-encryption"}))
    return call.method == "GET" ? "enable the KMS key that encrypted the object"
                                : "check s3_sse and s3_sse_kms_key_id; the server must offer that encryption, and the "
                                  "key must be enabled in the bucket's region";
  return "";
}

// Whether a body that is not well-formed began as an answer of S3. A proxy may break off without an error.
bool began_as_xml(std::string_view body) {
  body = trimmed(body);
  return body.starts_with('<') && body.find("<html") == std::string_view::npos &&
         body.find("<HTML") == std::string_view::npos;
}

// Waits 75 to 125 % of `pause_ms`, so that clients that failed together do not retry together.
base::Status pause_before_retry(const net::HttpRequest& request, int pause_ms, std::uint64_t random) {
  const auto percent = static_cast<base::Micros>(75 + random % 51);
  const base::Micros end = base::now() + pause_ms * base::kMillisecond * percent / 100;
  while (!request.interrupted()) {
    if (base::now() >= end) return {};
    ::poll(nullptr, 0, kPauseSliceMs);
  }
  return net::interruption();
}

}  // namespace

bool S3Answer::denied() const {
  return http.status == 403 && !has_bad_credentials(*this) && code() != "RequestTimeTooSkewed";
}

Result<std::unique_ptr<S3Client>> S3Client::open(base::Env& env, S3Place place) {
  HQL_ASSIGN(endpoint, parse_endpoint(place.url));
  HQL_TRY(check_place(place, endpoint));
  HQL_ASSIGN(credentials, CredentialCache::open(place));
  return std::unique_ptr<S3Client>(new S3Client(env, std::move(place), std::move(endpoint), std::move(credentials)));
}

S3Client::S3Client(base::Env& env, S3Place place, S3Endpoint endpoint, SharedCredentials credentials)
    : env_(env),
      place_(std::move(place)),
      endpoint_(std::move(endpoint)),
      ca_file_(aws_variable("AWS_CA_BUNDLE")),
      credentials_(std::move(credentials)) {}

std::string S3Client::name() const {
  return "bucket " + place_.bucket + (place_.prefix.empty() ? "" : "/" + place_.prefix) + " at " + endpoint_.host +
         endpoint_.path;
}

Result<S3Answer> S3Client::exchange(const S3Call& call) {
  const net::HttpRequest request = request_of(call);
  const auto digests = call.file.file != nullptr ? digests_of_file(request) : BodyDigests{payload_hash(call.body)};
  if (!digests) return error_of(call, digests.error().code, digests.error().message);
  std::span<const int> pauses_ms = kLongPausesMs;
  if (place_.patience == Patience::kShort) pauses_ms = kShortPausesMs;
  auto answer = try_once(call, request, *digests);
  for (const int pause_ms : pauses_ms) {
    if (!may_pass(answer)) break;
    HQL_TRY(pause_before_retry(request, pause_ms, env_.random()));
    answer = try_once(call, request, *digests);
  }
  return answer;
}

Result<S3Answer> S3Client::ask(const S3Call& call) {
  auto answer = exchange(call);
  if (answer && !answer->succeeded()) return refusal(call, *answer);
  return answer;
}

void S3Client::ask_briefly(const S3Call& call) {
  net::HttpRequest request = request_of(call);
  request.stopping = nullptr;
  request.seconds_max = 1;
  static_cast<void>(send(call, std::move(request), {payload_hash({})}, credentials_->last()));
}

// All but the address and the signature.
net::HttpRequest S3Client::request_of(const S3Call& call) const {
  net::HttpRequest request;
  request.method = call.method;
  request.body = call.body;
  request.file = call.file;
  request.to = call.to;
  request.stopping = place_.stopping;
  request.cancelled = call.cancelled;
  request.ca_file = ca_file_;
  if (place_.patience == Patience::kShort) {
    request.connect_seconds_max = 5;
    request.silent_seconds_max = 10;
  }
  return request;
}

// Corrects a wrong clock, and replaces expired credentials, once each. Neither counts as a retry.
Result<S3Answer> S3Client::try_once(const S3Call& call, const net::HttpRequest& request, const BodyDigests& digests) {
  bool corrected = false;
  bool renewed = false;
  while (true) {
    const auto credentials = credentials_->get(request);
    if (!credentials) return error_of(call, credentials.error().code, credentials.error().message);
    const std::int64_t signed_ahead = server_ahead_;
    auto answer = send(call, request, digests, *credentials);
    if (!answer) return answer;
    if (!corrected && follow_clock(*answer, signed_ahead)) {
      corrected = true;
    } else if (!renewed && has_expired(*answer) && credentials_->expire(*credentials)) {
      renewed = true;
    } else {
      return answer;
    }
  }
}

Result<S3Answer> S3Client::send(const S3Call& call, net::HttpRequest request, const BodyDigests& digests,
                                const Credentials& credentials) {
  const std::string host = place_.path_style ? endpoint_.host : place_.bucket + "." + endpoint_.host;
  std::string path = endpoint_.path + (place_.path_style ? "/" + place_.bucket : "");
  if (!call.key.empty()) path += "/" + place_.prefix + call.key;
  if (path.empty()) path = "/";
  request.url = endpoint_.scheme + "://" + host + base::encode_percent(path, "/") +
                (call.query.empty() ? "" : "?" + url_query(call.query));
  request.headers =
      sign({call.method, host, path, call.query, digests.sha256, headers_of(call, digests, place_.bucket)},
           {place_.region, credentials.key, credentials.secret, credentials.session_token},
           env_.wall_clock() / base::kSecond + server_ahead_);
  // Removes libcurl's own headers. Only Content-Length stays unsigned, since a proxy may frame the body anew.
  request.headers.insert(request.headers.end(), {"Accept:", "Expect:"});

  base::MutexLock lock(mutex_);
  if (idle_.empty()) idle_.push_back(std::make_unique<net::HttpClient>());
  std::unique_ptr<net::HttpClient> client = std::move(idle_.back());
  idle_.pop_back();
  lock.unlock();
  auto http = client->send(request);
  lock.lock();
  if (idle_.size() < kIdleCountMax) idle_.push_back(std::move(client));
  lock.unlock();

  if (!http) {
    const base::Error& error = http.error();
    if (error.code == Code::kStopped) return error;
    return error_of(call, error.code,
                    error.message + (error.code == Code::kIo ? "; check s3_url and the network" : ""));
  }
  auto xml = parse_xml(http->body);
  if (!xml && began_as_xml(http->body))
    return error_of(call, Code::kIo, "the server's answer breaks off; check the server, and any proxy before it");
  S3Answer answer{std::move(*http), std::move(xml).value_or(Xml())};
  // Some servers repeat the request in their message.
  for (Xml& child : answer.xml.children)
    if (child.name == "Message") child.text = quotable(child.text, {credentials.secret, credentials.session_token});
  return answer;
}

// The server refuses signatures that are minutes older or newer than its own clock. True: from now on they have the time of the server.
bool S3Client::follow_clock(const S3Answer& answer, std::int64_t signed_ahead) {
  if (answer.code() != "RequestTimeTooSkewed" || answer.http.date == 0) return false;
  const std::int64_t ahead = answer.http.date - env_.wall_clock() / base::kSecond;
  if (std::abs(ahead - signed_ahead) < kSkew) return false;                  // that was not it
  if (std::abs(ahead - server_ahead_.exchange(ahead)) < kSkew) return true;  // another thread has warned
  base::log_warn("backup: " + name() + ": the clock of this machine is " + std::to_string(std::abs(ahead)) + " s " +
                 (ahead > 0 ? "behind" : "ahead of") +
                 " that of the server; set it, since it also names the time of each backup");
  return true;
}

std::string S3Client::advice(const S3Call& call, const S3Answer& answer) const {
  if (is_elsewhere(answer)) {
    std::string region = answer.http.header("x-amz-bucket-region");
    if (region.empty()) region = answer.xml["Region"].text;
    if (region.empty()) return "redirects are not followed; set s3_url and s3_region to those of the bucket";
    return "the bucket is in the region " + quotable(region, {}) + "; set s3_region and s3_url to it";
  }
  const std::string& source = credentials_->source().name;
  if (answer.code() == "RequestTimeTooSkewed") return "set the clock of this machine";
  const std::string path_advice = endpoint_.path.empty()
                                      ? ""
                                      : "; the server itself must serve S3 at " + endpoint_.path +
                                            ", the signed path of s3_url; a folder belongs into s3_prefix";
  if (answer.code() == "NoSuchBucket") return "create the bucket, or check s3_bucket" + path_advice;
  if (has_expired(answer)) return "renew " + source;
  if (has_bad_credentials(answer))
    return "check " + source + ", and s3_region" + (answer.code() == "SignatureDoesNotMatch" ? path_advice : "");
  if (std::string fix = storage_advice(call, answer, source); !fix.empty()) return fix;
  if (answer.denied()) {
    const bool uploads = call.method == "PUT" || call.method == "POST";
    return "check the permissions of " + source +
           (uploads ? ", and whether the bucket's policy demands s3_sse or a KMS key" : "") +
           " (docs/operations/s3.md)";
  }
  if (answer.http.status == 404 && answer.code() != "NoSuchUpload")
    return "check s3_url, s3_bucket and s3_path_style" + path_advice;
  return may_pass(answer) ? "try again later" : "see the log of the server";
}

base::Error S3Client::refusal(const S3Call& call, const S3Answer& answer) const {
  std::string text = "the server answers " + std::to_string(answer.http.status);
  if (!answer.code().empty()) text += " " + quotable(answer.code(), {});
  if (const std::string& message = answer.xml["Message"].text; !message.empty()) text += ": " + message;
  if (answer.code() == "NoSuchKey" && !call.key.empty()) return error_of(call, Code::kNotFound, text);
  Code code = Code::kIo;
  if (answer.http.status == 401 || answer.http.status == 403 || has_bad_credentials(answer)) code = Code::kPermission;
  if (answer.code() == "NoSuchBucket" || is_elsewhere(answer)) code = Code::kConfig;
  return error_of(call, code, text + "; " + advice(call, answer));
}

base::Error S3Client::unexpected(const S3Call& call, const std::string& expected) const {
  return error_of(
      call, Code::kIo,
      "the server's answer has no " + expected + "; check that s3_url is an S3 server, and any proxy before it");
}

base::Error S3Client::error_of(const S3Call& call, Code code, const std::string& text) const {
  return base::make_error(code, name() + ": " + (call.key.empty() ? "" : call.key + ": ") + text);
}

}  // namespace backup
