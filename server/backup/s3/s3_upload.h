// Sends a file to a bucket: a small one in one request, a large one as a multipart upload with several parts in flight.
// Each body is read twice, once for its checksums and once to send it, so memory does not grow with the size of a part. Any thread, blocking.
#pragma once

#include <cstdint>
#include <string>

#include "server/backup/s3/s3_client.h"

namespace backup {

// Store::put(). A multipart upload that fails is aborted, also while the node stops.
base::Status upload_file(S3Client& client, base::Env& env, const std::string& key, const std::string& path);

// The size of all parts but the last: 16 MiB, or more if the file would have over 10,000 of these.
std::uint64_t part_size_for(std::uint64_t file_size);

}  // namespace backup
