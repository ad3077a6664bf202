// Aborts the multipart uploads that dead processes have left. Their parts cost money, and no listing of objects shows them. Any thread, blocking.
#pragma once

#include "server/backup/s3/s3_client.h"

namespace backup {

// Store::abort_stale_uploads(). An upload is stale when its key is one of ours, and it has got no part for 15 minutes by the server's clock.
// If the server denies or lacks a request, this is a success, with one warning in the life of the process.
base::Status abort_stale_s3_uploads(S3Client& client);

}  // namespace backup
