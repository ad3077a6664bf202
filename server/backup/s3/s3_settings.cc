// See s3_settings.h.
#include "server/backup/s3/s3_settings.h"

#include <algorithm>
#include <cstddef>

#include "base/error_facts.h"
#include "base/text/ascii.h"
#include "base/text/percent.h"
#include "server/backup/s3/s3_credential_source.h"
#include "server/backup/store/manifest.h"

namespace backup {
namespace {

using base::Status;

base::Error bad_setting(const std::string& key, const std::string& rest) {
  return base::key_error(base::Code::kConfig, key, rest);
}

base::Error bad_setting(const std::string& key, const std::string& value, const std::string& why) {
  return bad_setting(key, ": \"" + value + "\": " + why);
}

// Whether `text` has only letters, digits and `signs`.
bool is_made_of(std::string_view text, std::string_view signs) {
  return std::all_of(text.begin(), text.end(), [&](char letter) {
    return base::is_alphanumeric(letter) || signs.find(letter) != std::string_view::npos;
  });
}

// An unknown name passes: the operator of a Ceph cluster chooses the names of its classes.
Status check_storage_class(const std::string& name) {
  const auto refuse = [&](const std::string& why) { return bad_setting("s3_storage_class", name, why); };
  if (!is_made_of(name, "_-.")) return refuse("expected the name of a class, such as \"STANDARD_IA\"");
  std::string plain = base::lower_case(name);
  std::replace(plain.begin(), plain.end(), '-', '_');
  if (plain == "glacier" || plain == "deep_archive")
    return refuse("every backup is read back at once, which this class does not allow; use \"GLACIER_IR\"");
  for (const std::string known :
       {"STANDARD", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR", "REDUCED_REDUNDANCY"})
    if (name != known && plain == base::lower_case(known)) return refuse("write \"" + known + "\"");
  return {};
}

Status check_encryption(const S3Place& place) {
  const bool uses_kms = place.sse == "aws:kms" || place.sse == "aws:kms:dsse";
  if (!uses_kms && !place.sse.empty() && place.sse != "AES256")
    return bad_setting("s3_sse", place.sse, R"(expected "AES256", "aws:kms" or "aws:kms:dsse")");
  const std::string& key_id = place.sse_kms_key_id;
  if (!is_made_of(key_id, "_-.:/@+="))
    return bad_setting("s3_sse_kms_key_id", key_id, "expected the id, alias or ARN of a key");
  if (!uses_kms && !key_id.empty())
    return bad_setting("s3_sse_kms_key_id", key_id, "the key would not be used; set s3_sse = \"aws:kms\"");
  return {};
}

}  // namespace

base::Result<S3Endpoint> parse_endpoint(const std::string& url) {
  if (url.find('@') != std::string::npos)
    return bad_setting("s3_url", ": give only the server; the credentials belong into s3_key and s3_secret");
  // Not quoted: the query of a presigned URL is a secret.
  if (url.find_first_of("?#") != std::string::npos)
    return bad_setting("s3_url", ": remove the part from \"?\" or \"#\" on");
  const std::size_t slashes = url.find("://");
  std::string rest = slashes == std::string::npos ? "" : url.substr(slashes + 3);
  while (rest.ends_with('/')) rest.pop_back();
  S3Endpoint endpoint{url.substr(0, slashes), rest.substr(0, rest.find('/')), ""};
  if ((endpoint.scheme != "https" && endpoint.scheme != "http") || endpoint.host.empty() || !fits_header(url))
    return bad_setting("s3_url", url, R"(expected "https://host" or "http://host:port/path")");
  if (!base::decode_percent(rest.substr(endpoint.host.size()), false, endpoint.path) || !fits_header(endpoint.path))
    return bad_setting("s3_url", url, "the path has an invalid escape; write a percent sign as %25");
  // Proxies remove such segments, and the signature then fails.
  for (const char* const segment : {"//", "/./", "/../"})
    if ((endpoint.path + "/").find(segment) != std::string::npos)
      return bad_setting("s3_url", url, R"(remove the empty, "." or ".." segment from the path)");
  return endpoint;
}

Status check_place(const S3Place& place, const S3Endpoint& endpoint) {
  if (place.bucket.empty()) return bad_setting("s3_bucket", " is needed besides s3_url");
  if (!fits_header(place.bucket + place.region))
    return bad_setting("s3_bucket", " or s3_region holds a control character");
  // With the URL of the bucket, the server would store each object one folder deeper, where no listing finds it.
  if (endpoint.path.ends_with("/" + place.bucket))
    return bad_setting("s3_url", place.url, "remove the bucket from the path; s3_bucket names it");
  HQL_TRY(check_storage_class(place.storage_class));
  return check_encryption(place);
}

std::map<std::string, std::string> new_object_headers(const S3Place& place, std::string_view key) {
  std::map<std::string, std::string> headers;
  // Most pieces of the log are tiny and live for a minute. A cold class bills each as 128 KB for 30 days or more.
  if (!place.storage_class.empty() && !key.starts_with(kLogs)) headers["x-amz-storage-class"] = place.storage_class;
  if (!place.sse.empty()) headers["x-amz-server-side-encryption"] = place.sse;
  if (!place.sse_kms_key_id.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = place.sse_kms_key_id;
  return headers;
}

}  // namespace backup
