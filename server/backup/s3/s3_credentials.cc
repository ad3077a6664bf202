// See s3_credentials.h.
#include "server/backup/s3/s3_credentials.h"

#include <algorithm>
#include <cstdlib>
#include <exception>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "server/backup/s3/s3_signature.h"
#include "server/backup/s3/s3_xml.h"

namespace backup {
namespace {

using base::Code;
using base::Micros;
using base::Result;
using Kind = CredentialSource::Kind;

constexpr Micros kRenewalLead = 300 * base::kSecond;
constexpr Micros kRenewalPause = 10 * base::kSecond;  // after a failure, while the old credentials are valid
constexpr Micros kUnknownLife = 3600 * base::kSecond;
constexpr Micros kLifeMin = base::kSecond;  // the S3 server judges credentials that seem to have expired already
constexpr Micros kWaitSlice = 40 * base::kMillisecond;
constexpr std::size_t kCredentialsFileSizeMax = std::size_t{1} << 20;
constexpr std::size_t kQuoteSizeMax = 300;

// Env opens no links, and Kubernetes mounts its tokens as links.
Result<std::string> read_linked_file(const std::string& path) {
  const std::unique_ptr<char, decltype(&std::free)> real(::realpath(path.c_str(), nullptr), std::free);
  const auto bytes = base::read_file(base::posix_env(), real ? real.get() : path, kCredentialsFileSizeMax);
  if (!bytes) return base::make_error(Code::kConfig, bytes.error().message);
  return std::string(base::text_of(*bytes));
}

Result<std::string> read_token(const CredentialSource& source) {
  HQL_ASSIGN(text, source.path.empty() ? source.authorization : read_linked_file(source.path));
  const std::string_view token = trimmed(text);
  if (!fits_header(token)) return base::make_error(Code::kConfig, "the token has more than one line");
  return std::string(token);
}

base::Error issuer_refusal(const net::HttpAnswer& answer, const std::string& token) {
  const Xml xml = parse_xml(answer.body).value_or(Xml());
  const std::string& code = xml["Error"]["Code"].text;
  std::string text = "the issuer answers " + std::to_string(answer.status);
  if (!code.empty()) text += " " + quotable(code + ": " + xml["Error"]["Message"].text, {token});
  const bool passing =
      answer.status >= 500 || answer.status == 429 || code == "IDPCommunicationError" || code == "Throttling";
  return base::make_error(passing ? Code::kIo : Code::kPermission, text);
}

// Asks STS or the container's agent. `outer` is the request that needs the credentials.
Result<net::HttpAnswer> ask_issuer(const CredentialSource& source, const net::HttpRequest& outer) {
  HQL_ASSIGN(token, read_token(source));
  net::HttpRequest request;
  request.url = source.url;
  request.stopping = outer.stopping;
  request.cancelled = outer.cancelled;
  request.ca_file = outer.ca_file;
  request.connect_seconds_max = 5;  // callers of any patience may be waiting for this
  request.seconds_max = 10;
  std::string form;
  if (source.kind == Kind::kWebIdentity) {
    form = url_query({{"Action", "AssumeRoleWithWebIdentity"},
                      {"Version", "2011-06-15"},
                      {"RoleArn", source.role},
                      {"RoleSessionName", source.session},
                      {"WebIdentityToken", token}});
    request.method = "POST";
    request.headers = {"Content-Type: application/x-www-form-urlencoded", "Expect:"};
    request.body = base::view_of(form);
  } else {
    request.direct = source.url.starts_with("http://");  // the agent is local, and a proxy would see the secrets
    if (!token.empty()) request.headers = {"Authorization: " + token};
  }
  auto answer = net::HttpClient().send(request);
  if (answer && !answer->succeeded()) return issuer_refusal(*answer, token);
  return answer;
}

}  // namespace

std::string aws_variable(const char* name) {
  const char* const value = ::secure_getenv(name);
  return value != nullptr ? value : "";
}

Micros renewal_delay(Micros life) { return life - std::min(kRenewalLead, life / 2); }

std::string quotable(std::string text, std::initializer_list<std::string_view> secrets) {
  constexpr std::size_t kSecretSizeMin = 8;  // a shorter one would match ordinary words
  for (const std::string_view secret : secrets) {
    if (secret.size() < kSecretSizeMin) continue;
    for (std::size_t at = text.find(secret); at < kQuoteSizeMax; at = text.find(secret, at))
      text.replace(at, secret.size(), "***");
  }
  text.resize(std::min(text.size(), kQuoteSizeMax));
  std::replace_if(
      text.begin(), text.end(), [](unsigned char letter) { return letter < ' '; }, ' ');
  return text;
}

Result<std::shared_ptr<CredentialCache>> CredentialCache::open(const S3Place& place) {
  HQL_ASSIGN(source, find_credential_source(place, {aws_variable, read_linked_file}));
  if (source.kind == Kind::kFixed) return std::make_shared<CredentialCache>(std::move(source));
  // A process has one environment, so one cache is enough. It is never destroyed: a lane may run while the process exits.
  struct Shared {
    base::Mutex mutex;
    std::shared_ptr<CredentialCache> cache GUARDED_BY(mutex);
  };
  static Shared* const shared = new Shared();
  const base::MutexLock lock(shared->mutex);
  if (!shared->cache || shared->cache->source() != source)
    shared->cache = std::make_shared<CredentialCache>(std::move(source));
  return shared->cache;
}

Result<Credentials> CredentialCache::get(const net::HttpRequest& request) {
  if (source_.kind == Kind::kFixed) return source_.fixed;
  base::MutexLock lock(mutex_);
  while (true) {
    const Micros now = base::now();
    if (now < lease_.valid_until && (now < lease_.renew_at || renewing_)) return lease_.credentials;
    if (!renewing_) break;
    if (request.interrupted()) return net::interruption();
    renewed_.wait_until(mutex_, now + kWaitSlice);
  }
  renewing_ = true;
  lock.unlock();
  std::optional<Result<Lease>> fetched;
  try {
    fetched = fetch(request);
  } catch (const std::exception&) {  // `renewing_` must not stay set
  }
  lock.lock();
  renewing_ = false;
  renewed_.notify_all();
  return accept(fetched ? std::move(*fetched) : base::make_error(Code::kInternal, "no memory"));
}

Result<Credentials> CredentialCache::accept(Result<Lease> fetched) {
  if (fetched) {
    lease_ = std::move(*fetched);
    warned_ = false;
    return lease_.credentials;
  }
  const base::Error& error = fetched.error();
  if (error.code == Code::kStopped) return error;
  const std::string text = "no new credentials from " + source_.name + ": " + error.message;
  if (base::now() >= lease_.valid_until) return base::make_error(error.code, text);
  if (source_.kind != Kind::kFile) lease_.renew_at = base::now() + kRenewalPause;
  if (!std::exchange(warned_, true)) base::log_warn("backup: " + text + "; the old ones are used while they are valid");
  return lease_.credentials;
}

Result<CredentialCache::Lease> CredentialCache::fetch(const net::HttpRequest& request) const {
  if (source_.kind == Kind::kFile) {
    HQL_ASSIGN(text, read_linked_file(source_.path));
    const auto found = parse_credentials_file(text, source_.profile);
    if (!found) return base::make_error(Code::kConfig, found.error().message);
    return Lease{*found, 0, INT64_MAX};  // read for each request: that costs little, and sees every change
  }
  const Micros asked_at = base::now();
  HQL_ASSIGN(answer, ask_issuer(source_, request));
  const auto found = source_.kind == Kind::kWebIdentity ? parse_web_identity_credentials(answer.body)
                                                        : parse_container_credentials(answer.body);
  if (!found) return base::make_error(Code::kIo, "the issuer's answer holds no credentials");
  // The issuer's clock, since ours may be wrong.
  const Micros issued = answer.date != 0 ? answer.date * base::kSecond : base::posix_env().wall_clock();
  const Micros life = found->expiration == 0 ? kUnknownLife : std::max(found->expiration - issued, kLifeMin);
  return Lease{*found, asked_at + renewal_delay(life), asked_at + life};
}

Credentials CredentialCache::last() {
  const base::MutexLock lock(mutex_);
  return source_.kind == Kind::kFixed ? source_.fixed : lease_.credentials;
}

bool CredentialCache::expire(const Credentials& refused) {
  const base::MutexLock lock(mutex_);
  if (lease_.credentials == refused) lease_.valid_until = 0;
  return source_.kind != Kind::kFixed;
}

}  // namespace backup
