// See s3_stale_uploads.h.
#include "server/backup/s3/s3_stale_uploads.h"

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text/utc_time.h"
#include "server/backup/moment.h"
#include "server/backup/store/own_keys.h"

namespace backup {
namespace {

using base::Result;
using base::Status;

constexpr base::Micros kIdleMax = base::kSecond * 60 * 15;

struct OpenUpload {
  std::string key;  // relative to the prefix
  std::string id;
};

void warn_of_kept_uploads(const S3Client& client, const std::string& why) {
  // By name, since a store often lives for one call only. Never destroyed: a lane may run while the process exits.
  struct Warned {
    base::Mutex mutex;
    std::set<std::string> stores GUARDED_BY(mutex);
  };
  static Warned* const warned = new Warned();
  const base::MutexLock lock(warned->mutex);
  if (!warned->stores.insert(client.name()).second) return;
  base::log_warn("backup: " + client.name() + ": uploads that a crash leaves unfinished cannot be aborted: " + why +
                 "; a lifecycle rule with AbortIncompleteMultipartUpload does the same");
}

// The answer, whose root element is `root` unless that is empty. Nothing: the upload has ended meanwhile, or the server does not serve the call.
Result<std::optional<S3Answer>> ask_if_served(S3Client& client, const S3Call& call, const std::string& root,
                                              const std::string& permission) {
  HQL_ASSIGN(answer, client.exchange(call));
  if (answer.succeeded() && (root.empty() || answer.xml.name == root)) return std::optional(std::move(answer));
  if (answer.succeeded() || answer.http.status == 501 || answer.http.status == 405) {
    warn_of_kept_uploads(client, "the server does not implement " + permission);
  } else if (answer.denied()) {
    warn_of_kept_uploads(client, "grant the permission " + permission);
  } else if (call.key.empty() || (answer.code() != "NoSuchUpload" && answer.code() != "NoSuchKey")) {
    return client.refusal(call, answer);
  }
  return std::optional<S3Answer>();
}

// A time that cannot be read counts as recent.
bool is_long_ago(const Xml& time, const S3Answer& answer) {
  const auto then = base::parse_time(time.text);
  return then && answer.http.date * base::kSecond - *then > kIdleMax;
}

// leads_to_own_key() also accepts the folders above our keys, whose names have no dot.
bool is_own_object(std::string_view key) { return leads_to_own_key(key) && key.find('.') != std::string_view::npos; }

// Our uploads that began long ago.
Result<std::vector<OpenUpload>> list_old_uploads(S3Client& client) {
  std::vector<OpenUpload> found;
  S3Call call{"GET", "", {{"uploads", ""}, {"prefix", client.prefix()}}};
  while (true) {
    HQL_ASSIGN(page, ask_if_served(client, call, "ListMultipartUploadsResult", "s3:ListBucketMultipartUploads"));
    if (!page) return found;
    if (page->http.date == 0) warn_of_kept_uploads(client, "the server sends no Date header");
    for (const Xml& upload : page->xml.children) {
      if (upload.name != "Upload" || !upload["Key"].text.starts_with(client.prefix())) continue;
      OpenUpload open{upload["Key"].text.substr(client.prefix().size()), upload["UploadId"].text};
      // Without an id, the request to abort would delete the object.
      if (!open.id.empty() && is_own_object(open.key) && is_long_ago(upload["Initiated"], *page))
        found.push_back(std::move(open));
    }
    if (page->xml["IsTruncated"].text != "true") return found;
    // No upload-id-marker: versitygw refuses its own. So further uploads of a page's last key wait for a later call.
    const std::string& next = page->xml["NextKeyMarker"].text;
    if (std::exchange(call.query["key-marker"], next) == next) return client.unexpected(call, "new NextKeyMarker");
  }
}

// Whether all parts of the upload came long ago.
Result<bool> is_idle(S3Client& client, const OpenUpload& upload) {
  S3Call call{"GET", upload.key, {{"uploadId", upload.id}}};
  while (true) {
    HQL_ASSIGN(page, ask_if_served(client, call, "ListPartsResult", "s3:ListMultipartUploadParts"));
    if (!page) return false;
    for (const Xml& part : page->xml.children)
      if (part.name == "Part" && !is_long_ago(part["LastModified"], *page)) return false;
    if (page->xml["IsTruncated"].text != "true") return true;
    const std::string& next = page->xml["NextPartNumberMarker"].text;
    if (std::exchange(call.query["part-number-marker"], next) == next)
      return client.unexpected(call, "new NextPartNumberMarker");
  }
}

Status abort_if_idle(S3Client& client, const OpenUpload& upload) {
  HQL_ASSIGN(idle, is_idle(client, upload));
  if (!idle) return {};
  HQL_ASSIGN(aborted,
             ask_if_served(client, {"DELETE", upload.key, {{"uploadId", upload.id}}}, "", "s3:AbortMultipartUpload"));
  if (aborted) base::log_info("backup: " + client.name() + ": aborted the unfinished upload of " + upload.key);
  return {};
}

}  // namespace

Status abort_stale_s3_uploads(S3Client& client) {
  HQL_ASSIGN(uploads, list_old_uploads(client));
  for (const OpenUpload& upload : uploads) HQL_TRY(abort_if_idle(client, upload));
  return {};
}

}  // namespace backup
