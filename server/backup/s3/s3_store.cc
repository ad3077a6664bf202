// A bucket as a store (store.h, docs/operations/s3.md). An answer that cannot be understood is an error, never an empty store or a missing object:
// a caller would take either as a fact, and restore an older state or remove what is still needed.
#include <algorithm>
#include <utility>

#include "base/text/integer.h"
#include "node/config/config.h"
#include "server/backup/s3/s3_client.h"
#include "server/backup/s3/s3_range.h"
#include "server/backup/s3/s3_stale_uploads.h"
#include "server/backup/s3/s3_upload.h"
#include "server/backup/store/store.h"

namespace backup {
namespace {

using base::Result;
using base::Status;

class S3Store final : public Store {
 public:
  S3Store(base::Env& env, std::unique_ptr<S3Client> client) : env_(env), client_(std::move(client)) {}

  [[nodiscard]] std::string name() const override { return client_->name(); }

  bool is_server() const override { return true; }

  Status put(const std::string& key, const std::string& path) override {
    return upload_file(*client_, env_, key, path);
  }

  Result<base::Bytes> read(const std::string& key, std::uint64_t offset, std::size_t length) override {
    RangeReceiver range(offset, length);
    const S3Call call{.method = "GET", .key = key, .headers = {{"range", range.header()}}, .to = &range};
    HQL_ASSIGN(answer, client_->exchange(call));
    if (answer.http.status == 416) return base::Bytes();  // the object ends before `offset`
    if (!answer.succeeded()) return client_->refusal(call, answer);
    return range.release();
  }

  Result<std::vector<Object>> list(const std::string& prefix) override {
    std::vector<Object> found;
    S3Call call{"GET", "", {{"list-type", "2"}, {"prefix", client_->prefix() + prefix}}};
    while (true) {
      HQL_ASSIGN(page, client_->ask(call));
      HQL_TRY(add_objects(call, page.xml, found));
      const std::string& next = page.xml["NextContinuationToken"].text;
      const std::string& truncated = page.xml["IsTruncated"].text;
      if (truncated == "false" || (truncated.empty() && next.empty())) break;
      if (next.empty() || std::exchange(call.query["continuation-token"], next) == next)
        return client_->unexpected(call, "new NextContinuationToken, although it has more objects than it lists");
    }
    std::sort(found.begin(), found.end(), [](const Object& a, const Object& b) { return a.key < b.key; });
    return found;
  }

  Status remove(const std::string& key) override {
    CHECK(!key.empty());  // that would be the bucket
    const auto answer = client_->ask({"DELETE", key});
    return answer || answer.error().code == base::Code::kNotFound ? base::ok() : Status(answer.error());
  }

  Status abort_stale_uploads() override { return abort_stale_s3_uploads(*client_); }

 private:
  Status add_objects(const S3Call& call, const Xml& page, std::vector<Object>& found) const {
    if (page.name != "ListBucketResult") return client_->unexpected(call, "ListBucketResult");
    for (const Xml& object : page.children) {
      if (object.name != "Contents") continue;
      const std::string& key = object["Key"].text;
      const auto size = base::parse_integer<std::uint64_t>(object["Size"].text);
      if (key.empty() || !size) return client_->unexpected(call, "Key and Size for each object");
      if (key.starts_with(call.query.at("prefix")) && key.size() > client_->prefix().size())
        found.push_back({key.substr(client_->prefix().size()), *size});
    }
    return {};
  }

  base::Env& env_;
  const std::unique_ptr<S3Client> client_;
};

}  // namespace

S3Place s3_place(const node::Config& config) {
  return {.url = config.s3_url,
          .bucket = config.s3_bucket,
          .prefix = config.s3_prefix,
          .region = config.s3_region,
          .path_style = config.s3_path_style,
          .key = config.s3_key,
          .secret = config.s3_secret,
          .session_token = config.s3_session_token,
          .storage_class = config.s3_storage_class,
          .sse = config.s3_sse,
          .sse_kms_key_id = config.s3_sse_kms_key_id};
}

Result<std::unique_ptr<Store>> open_s3(base::Env& env, S3Place place) {
  HQL_ASSIGN(client, S3Client::open(env, std::move(place)));
  return std::unique_ptr<Store>(std::make_unique<S3Store>(env, std::move(client)));
}

}  // namespace backup
