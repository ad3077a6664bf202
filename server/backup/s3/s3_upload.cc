// See s3_upload.h.
#include "server/backup/s3/s3_upload.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <vector>

#include "base/lane.h"
#include "server/backup/s3/s3_range.h"
#include "server/backup/s3/s3_settings.h"

namespace backup {
namespace {

using base::Status;

constexpr std::uint64_t kPartSizeMin = std::uint64_t{16} << 20;
constexpr std::uint64_t kPartCountMax = 10'000;  // S3's limit
constexpr std::size_t kPartsInFlightMax = 4;     // one connection to S3 carries about 100 MB/s
// A random value in the object's metadata. It tells whether an object came from this upload.
constexpr char kUploadMark[] = "x-amz-meta-hiqlite-upload";

std::uint64_t divide_up(std::uint64_t size, std::uint64_t unit) { return size / unit + (size % unit != 0 ? 1 : 0); }

class MultipartUpload {
 public:
  MultipartUpload(S3Client& client, base::Env& env, const std::string& key, const std::string& path, std::uint64_t size)
      : client_(client),
        env_(env),
        key_(key),
        path_(path),
        size_(size),
        part_size_(part_size_for(size)),
        mark_(base::hex16(env.random())),
        etags_(divide_up(size, part_size_)) {}

  Status run() {
    S3Call create{.method = "POST",
                  .key = key_,
                  .query = {{"uploads", ""}},
                  .headers = new_object_headers(client_.place(), key_)};
    create.headers[kUploadMark] = mark_;
    HQL_ASSIGN(created, client_.ask(create));
    id_ = created.xml["UploadId"].text;
    if (id_.empty()) return client_.unexpected(create, "UploadId");
    Status done = send_parts();
    if (done) done = complete();
    // The server charges for the parts until the upload is aborted. If this fails too, abort_stale_uploads() does it later.
    if (!done) client_.ask_briefly({"DELETE", key_, {{"uploadId", id_}}});
    return done;
  }

  // Whether run() failed because the server had lost the upload, or a part of it.
  [[nodiscard]] bool was_lost() const { return lost_; }

 private:
  Status send_parts() {
    std::vector<std::unique_ptr<base::ThreadLane>> lanes;
    const auto on_failure = [this](const std::string& what) { fail(base::make_error(base::Code::kInternal, what)); };
    while (lanes.size() < std::min(kPartsInFlightMax, etags_.size())) {
      lanes.push_back(base::ThreadLane::start("hql-upload", on_failure, base::ThreadLane::Urgency::kPatient));
      lanes.back()->post([this] {
        if (const Status sent = send_free_parts(); !sent) fail(sent.error());
      });
    }
    lanes.clear();  // waits for them
    return failure_;
  }

  // On each lane.
  Status send_free_parts() {
    HQL_ASSIGN(file, env_.open(path_, base::OpenMode::kReadOnly));
    for (std::size_t index = next_part_++; index < etags_.size(); index = next_part_++) {
      const std::uint64_t offset = index * part_size_;
      const S3Call call{.method = "PUT",
                        .key = key_,
                        .query = {{"partNumber", std::to_string(index + 1)}, {"uploadId", id_}},
                        .file = {file.get(), offset, std::min(part_size_, size_ - offset)},
                        .cancelled = &failed_};
      HQL_ASSIGN(answer, client_.exchange(call));
      if (!answer.succeeded()) return refused(call, answer);
      etags_[index] = answer.http.header("etag");
      if (etags_[index].empty()) return client_.unexpected(call, "ETag");
    }
    return {};
  }

  // The first failure counts, and ends the other parts.
  void fail(const base::Error& error) {
    if (!failed_.exchange(true)) failure_ = error;
  }

  Status complete() {
    std::string parts = "<CompleteMultipartUpload>";
    for (std::size_t index = 0; index < etags_.size(); ++index)
      parts += "<Part><PartNumber>" + std::to_string(index + 1) + "</PartNumber><ETag>" + xml_escape(etags_[index]) +
               "</ETag></Part>";
    parts += "</CompleteMultipartUpload>";
    const S3Call call{.method = "POST",
                      .key = key_,
                      .query = {{"uploadId", id_}},
                      .headers = {{"content-type", "application/xml"}},
                      .body = base::view_of(parts)};
    HQL_ASSIGN(answer, client_.exchange(call));
    // If the answer to an earlier try was lost, the object is there and the server no longer knows the upload.
    if (!answer.succeeded()) return is_stored() ? base::ok() : Status(refused(call, answer));
    if (answer.http.body.empty() || answer.xml.name.starts_with("CompleteMultipartUpload") || is_stored()) return {};
    return client_.unexpected(call, "CompleteMultipartUploadResult");
  }

  bool is_stored() {
    RangeReceiver first_byte(0, 1);
    const auto answer =
        client_.ask({.method = "GET", .key = key_, .headers = {{"range", first_byte.header()}}, .to = &first_byte});
    return answer && answer->http.header(kUploadMark) == mark_;
  }

  base::Error refused(const S3Call& call, const S3Answer& answer) {
    if (answer.code() == "NoSuchUpload" || answer.code() == "InvalidPart") lost_ = true;
    return client_.refusal(call, answer);
  }

  S3Client& client_;
  base::Env& env_;
  const std::string& key_;
  const std::string& path_;
  const std::uint64_t size_;
  const std::uint64_t part_size_;
  const std::string mark_;
  std::string id_;
  std::vector<std::string> etags_;  // each is written by the lane that took its part
  std::atomic<std::size_t> next_part_ = 0;
  std::atomic<bool> lost_ = false;
  std::atomic<bool> failed_ = false;
  Status failure_;  // written by the lane that set `failed_`
};

}  // namespace

std::uint64_t part_size_for(std::uint64_t file_size) {
  constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20;
  return std::max(kPartSizeMin, divide_up(file_size, kPartCountMax * kMebibyte) * kMebibyte);
}

Status upload_file(S3Client& client, base::Env& env, const std::string& key, const std::string& path) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kReadOnly));
  HQL_ASSIGN(size, file->size());
  if (size <= kPartSizeMin) {
    const S3Call call{
        .method = "PUT", .key = key, .headers = new_object_headers(client.place(), key), .file = {file.get(), 0, size}};
    HQL_ASSIGN(answer, client.ask(call));
    const bool is_page = answer.http.header("etag").empty() && !answer.http.body.empty();
    return is_page ? Status(client.unexpected(call, "ETag")) : base::ok();
  }
  MultipartUpload upload(client, env, key, path, size);
  Status done = upload.run();
  if (done || !upload.was_lost()) return done;
  return MultipartUpload(client, env, key, path, size).run();
}

}  // namespace backup
