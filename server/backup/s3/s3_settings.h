// What the s3_* settings mean for a request: its address, and the headers of a new object (docs/operations/s3.md). For S3Client. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/backup/store/store.h"

namespace backup {

struct S3Endpoint {
  std::string scheme;  // "https" or "http"
  std::string host;    // with the port when the URL has one
  std::string path;    // empty, or such as "/storage/v1/s3"; not escaped

  bool operator==(const S3Endpoint&) const = default;
};

// kConfig: `url` is no value for s3_url.
base::Result<S3Endpoint> parse_endpoint(const std::string& url);
// Checks all but the credentials. `endpoint` is that of `place.url`. kConfig: the error names the setting.
base::Status check_place(const S3Place& place, const S3Endpoint& endpoint);
// Storage class and encryption of the object `key`. Only PutObject and CreateMultipartUpload take these headers.
std::map<std::string, std::string> new_object_headers(const S3Place& place, std::string_view key);

}  // namespace backup
