// Fuzz target: what the S3 store parses (server/backup/s3/s3_xml.h, s3_credential_source.h, s3_range.h). XML that is written out and read again is
// the same, and is refused when cut. Credentials can stand in a header. A range never gives more than was asked for.
// An endpoint (s3_settings.h) survives a round trip.
//
// input: the text, for every parser
#include "base/text/percent.h"
#include "server/backup/s3/s3_credential_source.h"
#include "server/backup/s3/s3_range.h"
#include "server/backup/s3/s3_settings.h"
#include "server/backup/s3/s3_xml.h"
#include "tests/fuzz/fuzz.h"

namespace {

std::string written(const backup::Xml& xml, std::size_t depth) {
  FUZZ_REQUIRE(depth <= backup::kXmlDepthMax);
  std::string out = "<" + xml.name + ">" + backup::xml_escape(xml.text);
  for (const backup::Xml& child : xml.children) out += written(child, depth + 1);
  return out + "</" + xml.name + ">";
}

bool check_xml(std::string_view text) {
  const auto xml = backup::parse_xml(text);
  if (!xml) return false;
  const std::string plain = written(*xml, 1);
  const auto again = backup::parse_xml(plain);
  FUZZ_REQUIRE(again && written(*again, 1) == plain);
  FUZZ_REQUIRE(!backup::parse_xml(plain.substr(0, text.size() % plain.size())));
  FUZZ_CANARY(!xml->children.empty() && !xml->text.empty());
  return true;
}

bool check_credentials(const std::optional<backup::Credentials>& found) {
  if (!found) return false;
  FUZZ_REQUIRE(!found->key.empty() && !found->secret.empty());
  FUZZ_REQUIRE((found->key + found->session_token).find_first_of("\r\n") == std::string::npos);
  return true;
}

bool check_range(std::string_view text) {
  constexpr std::size_t kLength = 4;
  backup::RangeReceiver range(2, kLength);
  if (!range.start({206, {{"content-range", std::string(text)}}, 0, ""})) return false;
  range.take(base::view_of(text));
  FUZZ_REQUIRE_OK(range.finish());
  FUZZ_REQUIRE(range.release().size() <= kLength);
  return true;
}

bool check_endpoint(std::string_view text) {
  const auto endpoint = backup::parse_endpoint(std::string(text));
  if (!endpoint) return false;
  FUZZ_REQUIRE(backup::fits_header(endpoint->host) && !endpoint->path.ends_with('/'));
  const auto again =
      backup::parse_endpoint(endpoint->scheme + "://" + endpoint->host + base::encode_percent(endpoint->path, "/"));
  FUZZ_REQUIRE(again && *again == *endpoint);
  return true;
}

}  // namespace

void fuzz::run(base::ByteView input) {
  const std::string_view text = base::text_of(input);
  check_credentials(backup::parse_web_identity_credentials(text));
  const auto profile = backup::parse_credentials_file(text, "default");
  const bool is_file = profile && check_credentials(*profile);
  const bool is_json = check_credentials(backup::parse_container_credentials(text));
  if (check_xml(text) || check_range(text) || check_endpoint(text) || is_file || is_json) accepted();
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto bytes = [](std::string_view text) { return base::copy_of(base::view_of(text)); };
  return {
      {"valid-list",
       bytes("<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"s3\"><Prefix/><Contents><Key>log/1-2.zst</Key>"
             "<ETag>&quot;e&#34;</ETag><Size>1</Size></Contents></ListBucketResult>")},
      {"valid-error",
       bytes("<!DOCTYPE e><Error><!-- c --><Code>SlowDown</Code><Message><![CDATA[<]]>&#xFC;</Message></Error>")},
      {"valid-sts",
       bytes("<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>k</AccessKeyId>"
             "<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
             "<Expiration>2026-12-01T10:00:00.5Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></R>")},
      {"valid-container",
       bytes(R"({"AccessKeyId":"k","SecretAccessKey":"s","Token":"t","Expiration":"2026-12-01T10:00:00Z"})")},
      {"valid-file",
       bytes("[default] ; c\naws_access_key_id = k\r\naws_secret_access_key=s # c\naws_session_token = t=\n[b]\n")},
      {"valid-range", bytes("bytes 2-5/10")},
      {"valid-endpoint", bytes("https://s3.example:9000/a%20b/v1/")},
      {"cut", bytes("<ListBucketResult><Contents><Key>a")}};
}
