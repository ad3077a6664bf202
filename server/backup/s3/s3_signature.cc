// See s3_signature.h.
#include "server/backup/s3/s3_signature.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <memory>
#include <span>

#include "base/check.h"
#include "base/text/base64.h"
#include "base/text/hex.h"
#include "base/text/percent.h"
#include "base/text/utc_time.h"

namespace backup {
namespace {

constexpr std::size_t kHashPieceSize = std::size_t{256} << 10;  // stays in the processor's cache

using Hash = std::array<unsigned char, 32>;
using DigestContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

std::string hex(const Hash& hash) { return base::hex(std::as_bytes(std::span(hash))); }

Hash sha256(std::string_view text) {
  Hash out{};
  CHECK(EVP_Digest(text.data(), text.size(), out.data(), nullptr, EVP_sha256(), nullptr) == 1);
  return out;
}

Hash hmac(std::string_view key, std::string_view text) {
  Hash out{};
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(), out.data(), nullptr) != nullptr);
  return out;
}

std::string_view view(const Hash& hash) { return {reinterpret_cast<const char*>(hash.data()), hash.size()}; }

// False: OpenSSL offers no MD5. The sum protects no secret, so it need not come from the FIPS provider.
bool start_md5(EVP_MD_CTX* context) {
  ERR_set_mark();
  const std::unique_ptr<EVP_MD, decltype(&EVP_MD_free)> md5(EVP_MD_fetch(nullptr, "MD5", "-fips"), EVP_MD_free);
  const bool started = md5 && EVP_DigestInit_ex(context, md5.get(), nullptr) == 1;
  ERR_pop_to_mark();  // TLS on this thread reads the same queue of errors
  return started;
}

std::string finish_md5(EVP_MD_CTX* context) {
  std::array<unsigned char, 16> sum{};
  CHECK(EVP_DigestFinal_ex(context, sum.data(), nullptr) == 1);
  return base::base64(std::as_bytes(std::span(sum)));
}

}  // namespace

std::string url_query(const std::map<std::string, std::string>& query) {
  std::string out;
  for (const auto& [name, value] : query) {
    if (!out.empty()) out += '&';
    out.append(base::encode_percent(name)).append("=").append(base::encode_percent(value));
  }
  return out;
}

std::string payload_hash(base::ByteView body) { return hex(sha256(base::text_of(body))); }

base::Result<BodyDigests> digests_of_file(const net::HttpRequest& request) {
  const net::FileSlice& slice = request.file;
  const DigestContext digest(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const DigestContext md5(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  if (!digest || !md5 || EVP_DigestInit_ex(digest.get(), EVP_sha256(), nullptr) != 1)
    return base::make_error(base::Code::kInternal, "OpenSSL: no memory");
  const bool has_md5 = start_md5(md5.get());
  base::Bytes piece(std::min<std::uint64_t>(slice.size, kHashPieceSize));
  for (std::uint64_t done = 0; done < slice.size; done += piece.size()) {
    if (request.interrupted()) return net::interruption();
    piece.resize(std::min<std::uint64_t>(slice.size - done, piece.size()));
    HQL_ASSIGN(size, slice.file->read(slice.offset + done, piece));
    if (size < piece.size()) return base::make_error(base::Code::kIo, "the file became shorter while it was sent");
    CHECK(EVP_DigestUpdate(digest.get(), piece.data(), piece.size()) == 1);
    if (has_md5) CHECK(EVP_DigestUpdate(md5.get(), piece.data(), piece.size()) == 1);
  }
  Hash out{};
  CHECK(EVP_DigestFinal_ex(digest.get(), out.data(), nullptr) == 1);
  return BodyDigests{hex(out), has_md5 ? finish_md5(md5.get()) : ""};
}

std::vector<std::string> sign(const S3Request& request, const S3Identity& identity, std::int64_t seconds) {
  const std::string time = base::utc_text(seconds, "%Y%m%dT%H%M%SZ");
  const std::string day = time.substr(0, 8);
  std::map<std::string, std::string> headers = request.headers;
  headers["host"] = request.host;
  headers["x-amz-content-sha256"] = request.body_hash;
  headers["x-amz-date"] = time;
  if (!identity.session_token.empty()) headers["x-amz-security-token"] = identity.session_token;
  std::string canonical =
      request.method + "\n" + base::encode_percent(request.path, "/") + "\n" + url_query(request.query) + "\n";
  std::string names;
  std::vector<std::string> lines;
  for (const auto& [name, value] : headers) {
    canonical.append(name).append(":").append(value).append("\n");
    names.append(names.empty() ? "" : ";").append(name);
    lines.emplace_back(name).append(": ").append(value);
  }
  canonical += "\n" + names + "\n" + request.body_hash;
  const std::string scope = day + "/" + identity.region + "/s3/aws4_request";
  const std::string to_sign = "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" + hex(sha256(canonical));
  Hash key = hmac("AWS4" + identity.secret, day);
  for (const std::string& part : {identity.region, std::string("s3"), std::string("aws4_request")})
    key = hmac(view(key), part);
  lines.push_back("Authorization: AWS4-HMAC-SHA256 Credential=" + identity.key + "/" + scope +
                  ",SignedHeaders=" + names + ",Signature=" + hex(hmac(view(key), to_sign)));
  return lines;
}

}  // namespace backup
