// The signature of a request to an S3 server (AWS Signature Version 4). Any thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "net/http_client.h"

namespace backup {

struct S3Request {
  std::string method;
  std::string host;                                 // as in the header, with the port when the URL has one
  std::string path;                                 // "/bucket/a key", not escaped
  std::map<std::string, std::string> query;         // not escaped
  std::string body_hash;                            // payload_hash()
  std::map<std::string, std::string> headers = {};  // further ones to sign and send; names in lower case
};
struct S3Identity {
  std::string region;
  std::string key;
  std::string secret;
  std::string session_token = {};  // empty: the key is permanent
};
struct BodyDigests {
  std::string sha256;            // payload_hash()
  std::string content_md5 = {};  // in base64; empty: none is sent
};

std::string url_query(const std::map<std::string, std::string>& query);  // without the '?'
// SHA-256 in hex.
std::string payload_hash(base::ByteView body);
// Of `request.file`, read once in small pieces. Without an MD5 if OpenSSL offers none, as with only its FIPS provider.
// kStopped: the request was interrupted. kIo: the file cannot be read, or is too short.
base::Result<BodyDigests> digests_of_file(const net::HttpRequest& request);
// The signed headers, and last the one that makes the request valid around `seconds`, since 1970.
std::vector<std::string> sign(const S3Request& request, const S3Identity& identity, std::int64_t seconds);

}  // namespace backup
