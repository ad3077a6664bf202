// The pure parts of the S3 store: XML, ranges, part sizes, settings, and the search for credentials. Nothing here connects.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>

#include "node/config/config.h"
#include "server/backup/s3/s3_credentials.h"
#include "server/backup/s3/s3_range.h"
#include "server/backup/s3/s3_upload.h"
#include "server/backup/s3/s3_xml.h"

namespace backup {
namespace {

using Texts = std::map<std::string, std::string>;
using Kind = CredentialSource::Kind;

TEST(S3Xml, Answer_GivesElementsAndText) {
  const auto xml = parse_xml(
      "<?xml version=\"1.0\"?>\n <R xmlns=\"a>b\"><!-- <C> "
      "--><C><K>a&amp;lt;&#34;&#xFC;&odd;<![CDATA[<&>]]></K></C><E/></R>\n");
  ASSERT_TRUE(xml);
  EXPECT_EQ(xml->name, "R");
  EXPECT_EQ(xml->children.size(), 2U);
  EXPECT_EQ((*xml)["C"]["K"].text, "a&lt;\"ü&odd;<&>");
  EXPECT_EQ((*xml)["K"]["missing"].text, "");
}

TEST(S3Xml, CutAnywhere_IsRefused) {
  const std::string text = "<?xml version=\"1.0\"?><R a='b'><C>x</C><E/></R>";
  for (std::size_t size = 0; size < text.size(); ++size) EXPECT_FALSE(parse_xml(text.substr(0, size))) << size;
  for (const char* const wrong : {"<a></b>", "<a/><a/>", "text<a/>", "</a>", "<></>"})
    EXPECT_FALSE(parse_xml(wrong)) << wrong;
}

// What a receiver of bytes 2 to 5 makes of an answer that comes byte by byte.
std::string received(long status, const Texts& headers, std::string_view body) {
  RangeReceiver range(2, 4);
  if (!range.start({status, headers, 0, ""})) return "wrong head";
  for (std::size_t at = 0; at < body.size() && range.take(base::view_of(body.substr(at, 1)));) ++at;
  return range.finish() ? std::string(base::text_of(range.release())) : "short";
}

TEST(S3Range, PartialContent_IsChecked) {
  EXPECT_EQ(RangeReceiver(2, 4).header(), "bytes=2-5");
  EXPECT_EQ(received(206, {{"content-range", "bytes 2-5/10"}}, "2345"), "2345");
  EXPECT_EQ(received(206, {{"content-range", "bytes 2-3/4"}}, "23"), "23");
  EXPECT_EQ(received(206, {{"content-range", "bytes 2-5/*"}}, "2345"), "2345");
  EXPECT_EQ(received(206, {{"content-range", "bytes 2-5/10"}}, "23"), "short");
  for (const char* const wrong :
       {"", "bytes 3-6/10", "bytes 0-3/10", "bytes 2-3/10", "bytes 5-2/10", "bytes 2-5", "2-5/10"})
    EXPECT_EQ(received(206, {{"content-range", wrong}}, "2345"), "wrong head") << wrong;
}

TEST(S3Range, WholeObject_GivesTheSlice) {
  EXPECT_EQ(received(200, {{"content-length", "10"}}, "0123456789"), "2345");
  EXPECT_EQ(received(200, {}, "0123456789"), "2345");
  EXPECT_EQ(received(200, {{"content-length", "3"}}, "012"), "2");
  EXPECT_EQ(received(200, {{"content-length", "1"}}, "0"), "");
  EXPECT_EQ(received(200, {{"content-length", "10"}}, "012"), "short");
}

TEST(S3Upload, AnySize_HasAtMostTenThousandParts) {
  constexpr std::uint64_t kFirst = std::uint64_t{16} << 20;
  EXPECT_EQ(part_size_for(kFirst * 10'000), kFirst);
  for (const std::uint64_t size : {kFirst * 10'000 + 1, std::uint64_t{5} << 40})
    EXPECT_GE(part_size_for(size) * 10'000, size);
}

base::Result<node::Config> configured(const std::string& text, const Texts& variables = {}) {
  return node::parse_config(text, "test.toml", [&](const std::string& name) {
    return variables.count(name) != 0 ? std::optional(variables.at(name)) : std::nullopt;
  });
}

TEST(S3Settings, Prefix_IsNormalised) {
  for (const auto& [given, prefix] : Texts{{"", ""}, {"/", ""}, {"a", "a/"}, {"/a/b/", "a/b/"}, {"a..b", "a..b/"}})
    EXPECT_EQ(s3_place(*configured("s3_prefix = '" + given + "'")).prefix, prefix);
  for (const std::string wrong : {"a//b", "//a", "a//", "..", "a/../b", "./a"})
    EXPECT_FALSE(configured("s3_prefix = '" + wrong + "'")) << wrong;
}

TEST(S3Settings, AwsVariables_FillWhatIsNotGiven) {
  Texts variables = {{"AWS_DEFAULT_REGION", "default"}, {"AWS_ENDPOINT_URL", "https://all.example"}};
  EXPECT_EQ(configured("", variables)->s3_url, "");
  EXPECT_EQ(configured("s3_bucket = 'b'", variables)->s3_url, "https://all.example");
  EXPECT_EQ(configured("s3_bucket = 'b'", variables)->s3_region, "default");
  variables.insert({{"AWS_REGION", "first"}, {"AWS_ENDPOINT_URL_S3", "https://s3.example"}});
  EXPECT_EQ(configured("s3_bucket = 'b'", variables)->s3_url, "https://s3.example");
  EXPECT_EQ(configured("s3_bucket = 'b'", variables)->s3_region, "first");
  EXPECT_EQ(configured("s3_bucket = 'b'\ns3_region = 'us-east-1'", variables)->s3_region, "us-east-1");
  EXPECT_EQ(configured("s3_bucket = 'b'\ns3_key = 'k'", variables)->s3_region, "us-east-1");
  EXPECT_EQ(configured("s3_bucket = 'b'\ns3_url = ''", variables)->s3_url, "");
}

// `world` has the variables, and the files by their paths.
base::Result<CredentialSource> source_in(const Texts& world, const S3Place& place = {}) {
  const auto variable = [&](const char* name) { return world.count(name) != 0 ? world.at(name) : ""; };
  const auto read_file = [&](const std::string& path) -> base::Result<std::string> {
    if (world.count(path) == 0) return base::make_error(base::Code::kNotFound, "no such file");
    return world.at(path);
  };
  return find_credential_source(place, {variable, read_file});
}

TEST(S3Credentials, Sources_AreTriedInTheOrderOfTheSdks) {
  Texts world = {{"HOME", "/me"}};
  EXPECT_EQ(source_in(world).error().code, base::Code::kConfig);
  world["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "https://agent.example/";
  EXPECT_EQ(source_in(world)->kind, Kind::kContainer);
  world["/me/.aws/credentials"] = "[default]\naws_access_key_id=k\naws_secret_access_key=s";
  EXPECT_EQ(source_in(world)->kind, Kind::kFile);
  world["AWS_PROFILE"] = "missing";
  EXPECT_FALSE(source_in(world));
  world["AWS_WEB_IDENTITY_TOKEN_FILE"] = "/token";
  EXPECT_FALSE(source_in(world));
  world["AWS_ROLE_ARN"] = "role";
  EXPECT_EQ(source_in(world)->kind, Kind::kWebIdentity);
  world["AWS_ACCESS_KEY_ID"] = "variable";
  EXPECT_FALSE(source_in(world));
  world["AWS_SECRET_ACCESS_KEY"] = "secret";
  EXPECT_EQ(source_in(world)->fixed.key, "variable");
  S3Place place;
  place.key = "configured";
  EXPECT_FALSE(source_in(world, place));
  place.secret = "secret";
  EXPECT_EQ(source_in(world, place)->fixed.key, "configured");
  place.session_token = "two\nlines";
  EXPECT_FALSE(source_in(world, place));
}

TEST(S3Credentials, WebIdentity_AsksTheRegionalSts) {
  Texts world = {{"AWS_WEB_IDENTITY_TOKEN_FILE", "/token"}, {"AWS_ROLE_ARN", "role"}};
  EXPECT_EQ(source_in(world)->url, "https://sts.us-east-1.amazonaws.com");
  world["AWS_REGION"] = "cn-north-1";
  EXPECT_EQ(source_in(world)->url, "https://sts.cn-north-1.amazonaws.com.cn");
  world["AWS_ENDPOINT_URL"] = "https://all.example";
  EXPECT_EQ(source_in(world)->url, "https://all.example");
  world["AWS_ENDPOINT_URL_STS"] = "https://sts.example";
  EXPECT_EQ(source_in(world)->url, "https://sts.example");
}

TEST(S3Credentials, Container_PlainHttpOnlyToLocalAgents) {
  const auto full = [](const std::string& url) { return source_in({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}); };
  for (const char* const url :
       {"http://127.0.0.1:80/a", "http://127.9.9.9", "http://localhost/", "http://[::1]:1/",
        "http://169.254.170.23/v1/credentials", "http://[fd00:ec2::23]/", "https://agent.example"})
    EXPECT_TRUE(full(url)) << url;
  for (const char* const url : {"http://agent.example/", "http://192.0.2.1/", "http://127.0.0.1.example/",
                                "http://127.0.0.1:1@agent.example/", "ftp://localhost/"})
    EXPECT_FALSE(full(url)) << url;
  EXPECT_EQ(source_in({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/x"}})->url, "http://169.254.170.2/v2/x");
  EXPECT_FALSE(source_in({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", ".example/"}}));
}

TEST(S3Credentials, File_GivesTheProfile) {
  const std::string text =
      "# keys\r\n[a]\r\naws_access_key_id = other\r\n[ b ] ; ours\r\nAWS_ACCESS_KEY_ID=k # comment\r\n"
      "aws_secret_access_key = s#;\r\naws_session_token = t==";
  EXPECT_EQ(*parse_credentials_file(text, "b"), (Credentials{"k", "s#;", "t=="}));
  EXPECT_FALSE(parse_credentials_file(text, "a"));
  EXPECT_FALSE(parse_credentials_file(text, "default"));
}

TEST(S3Credentials, Renewal_FiveMinutesEarlyOrAtHalfLife) {
  EXPECT_EQ(renewal_delay(3600 * base::kSecond), 3300 * base::kSecond);
  EXPECT_EQ(renewal_delay(60 * base::kSecond), 30 * base::kSecond);
}

}  // namespace
}  // namespace backup
