// The published examples of Amazon's documentation ("Authenticating Requests: Using the Authorization Header").
#include <gtest/gtest.h>

#include "base/text/percent.h"
#include "server/backup/s3/s3_signature.h"

namespace backup {
namespace {

const S3Identity kIdentity{"us-east-1", "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
constexpr std::int64_t kTime = 1369353600;  // 2013-05-24T00:00:00Z

std::string signature_of(const S3Request& request) {
  const std::string header = sign(request, kIdentity, kTime).back();
  return header.substr(header.rfind('=') + 1);
}

TEST(Signature, Lifecycle) {
  EXPECT_EQ(signature_of({"GET", "examplebucket.s3.amazonaws.com", "/", {{"lifecycle", ""}}, payload_hash({})}),
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
}

TEST(Signature, List) {
  EXPECT_EQ(signature_of(
                {"GET", "examplebucket.s3.amazonaws.com", "/", {{"prefix", "J"}, {"max-keys", "2"}}, payload_hash({})}),
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

TEST(Signature, Range) {
  EXPECT_EQ(signature_of(
                {"GET", "examplebucket.s3.amazonaws.com", "/test.txt", {}, payload_hash({}), {{"range", "bytes=0-9"}}}),
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
}

TEST(Signature, Escapes) {
  EXPECT_EQ(base::encode_percent("/a b/ü~*", "/"), "/a%20b/%C3%BC~%2A");
  EXPECT_EQ(url_query({{"prefix", "a/b"}, {"list-type", "2"}}), "list-type=2&prefix=a%2Fb");
}

}  // namespace
}  // namespace backup
