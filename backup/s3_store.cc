// A bucket as a store. Large objects go in parts, each with its checksum; a part that fails is sent again.
#include <poll.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "backup/http.h"
#include "backup/s3_signature.h"
#include "backup/store.h"
#include "base/log.h"

namespace backup {
namespace {

using base::Bytes;
using base::ByteView;
using base::Code;
using base::Result;
using base::Status;

constexpr std::size_t kPartSize = std::size_t{16} << 20;
constexpr std::array<int, 4> kPausesMs = {200, 1000, 3000, 8000};  // before a request is sent again
constexpr std::int64_t kSkew = 60;  // seconds; a smaller difference is no reason to refuse a request

// The text of the first element of that name; "": there is none. S3's answers are small and flat, so this needs no parser.
std::string element(const std::string& xml, const std::string& name, std::size_t from = 0) {
  const std::string open = "<" + name + ">";
  const std::size_t begin = xml.find(open, from);
  if (begin == std::string::npos) return {};
  const std::size_t end = xml.find("</" + name + ">", begin);
  if (end == std::string::npos) return {};
  std::string text = xml.substr(begin + open.size(), end - begin - open.size());
  constexpr std::array<std::pair<std::string_view, char>, 6> kEscapes = {
      {{"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&#34;", '"'}, {"&apos;", '\''}, {"&amp;", '&'}}};
  for (const auto& [escape, letter] : kEscapes)
    for (std::size_t at = text.find(escape); at != std::string::npos; at = text.find(escape, at + 1))
      text.replace(at, escape.size(), 1, letter);
  return text;
}

// Whether the outermost element of an answer is closed. What is no XML counts as whole.
bool is_whole(const std::string& xml) {
  std::size_t begin = xml.find('<');
  while (begin != std::string::npos && begin + 1 < xml.size() && (xml[begin + 1] == '?' || xml[begin + 1] == '!'))
    begin = xml.find('<', begin + 1);
  if (begin == std::string::npos) return xml.find('<') == std::string::npos;
  const std::size_t end = xml.find_first_of(" />", begin + 1);
  if (end == std::string::npos) return false;
  return xml.find("</" + xml.substr(begin + 1, end - begin - 1) + ">", end) != std::string::npos ||
         xml.find("/>", end) == xml.find('>', end) - 1;
}

class S3Store final : public Store {
 public:
  S3Store(base::Env& env, S3Place place, std::string scheme, std::string host)
      : env_(env), place_(std::move(place)), scheme_(std::move(scheme)), host_(std::move(host)) {}

  std::string name() const override { return "bucket " + place_.bucket + " at " + host_; }

  Status put(const std::string& key, const std::string& path) override {
    const Status sent = put_once(key, path);
    // A server may lose a part whose first upload broke off: then all of them go again.
    return !sent && sent.error().message.find("InvalidPart") != std::string::npos ? put_once(key, path) : sent;
  }

  Status get(const std::string& key, const std::string& path) override {
    const auto answer = ask({"GET", key, {}, {}, path});
    return answer ? base::ok() : Status(answer.error());
  }

  Result<Bytes> read(const std::string& key, std::uint64_t offset, std::size_t length) override {
    HQL_ASSIGN(answer, ask({"GET", key}));
    return base::copy_of(base::view_of(answer.body.substr(std::min<std::size_t>(offset, answer.body.size()), length)));
  }

  Result<std::vector<Object>> list(const std::string& prefix) override {
    std::vector<Object> found;
    std::string next;
    do {
      Parameters query = {{"list-type", "2"}, {"prefix", prefix}};
      if (!next.empty()) query["continuation-token"] = next;
      HQL_ASSIGN(answer, ask({"GET", "", query}));
      const std::string& xml = answer.body;
      for (std::size_t at = xml.find("<Contents>"); at != std::string::npos; at = xml.find("<Contents>", at + 1))
        found.push_back({element(xml, "Key", at), std::strtoull(element(xml, "Size", at).c_str(), nullptr, 10)});
      next = element(xml, "NextContinuationToken");
      if (next.empty() && element(xml, "IsTruncated") == "true")
        return base::make_error(Code::kIo,
                                name() + ": the server has more objects than it lists, and does not say how to go on");
    } while (!next.empty());
    std::sort(found.begin(), found.end(), [](const Object& a, const Object& b) { return a.key < b.key; });
    return found;
  }

  Status remove(const std::string& key) override {
    const auto answer = ask({"DELETE", key});
    return answer || answer.error().code == Code::kNotFound ? base::ok() : Status(answer.error());
  }

 private:
  using Parameters = std::map<std::string, std::string>;
  struct Ask {
    std::string method;
    std::string key;
    Parameters query = {};
    ByteView body = {};
    std::string to = {};  // a file that gets the body of the answer
  };

  Status put_once(const std::string& key, const std::string& path) {
    HQL_ASSIGN(file, FileInput::open(env_, path));
    Bytes part(kPartSize);
    HQL_ASSIGN(size, file->read(part));
    if (size == part.size()) return put_parts(key, *file, std::move(part));
    const auto answer = ask({"PUT", key, {}, ByteView(part).first(size)});
    return answer ? base::ok() : Status(answer.error());
  }

  Status put_parts(const std::string& key, FileInput& file, Bytes part) {
    HQL_ASSIGN(begun, ask({"POST", key, {{"uploads", ""}}}));
    const std::string upload = element(begun.body, "UploadId");
    if (upload.empty()) return base::make_error(Code::kIo, name() + ": the server began no upload for " + key);
    Status sent = send_parts(key, upload, file, std::move(part));
    if (!sent) static_cast<void>(ask({"DELETE", key, {{"uploadId", upload}}}));
    return sent;
  }

  Status send_parts(const std::string& key, const std::string& upload, FileInput& file, Bytes part) {
    std::string list = "<CompleteMultipartUpload>";
    std::uint64_t bytes = 0;
    for (int number = 1; !part.empty(); ++number) {
      HQL_ASSIGN(sent, ask({"PUT", key, {{"partNumber", std::to_string(number)}, {"uploadId", upload}}, part}));
      list.append("<Part><PartNumber>")
          .append(std::to_string(number))
          .append("</PartNumber><ETag>")
          .append(sent.etag)
          .append("</ETag></Part>");
      bytes += part.size();
      HQL_ASSIGN(size, file.read(part));
      part.resize(size);
    }
    list += "</CompleteMultipartUpload>";
    const auto done = ask({"POST", key, {{"uploadId", upload}}, base::view_of(list)});
    // An answer that was lost is asked for again, and then the server no longer knows the upload.
    if (!done && done.error().code != Code::kStopped) {
      const auto there = this->list(key);
      if (there && !there->empty() && there->front().key == key && there->front().bytes == bytes) return {};
    }
    if (!done) return done.error();
    // The server may say 200 before it knows, and put an error into the body.
    const std::string code = element(done->body, "Code");
    if (!code.empty()) return refused(key, *done);
    return {};
  }

  // Sends a request until it is answered.
  Result<HttpAnswer> ask(const Ask& what) {
    for (std::size_t attempt = 0;; ++attempt) {
      auto answer = ask_once(what);
      if (answer && answer->status == 403 && follow_clock(*answer)) answer = ask_once(what);
      const bool again = answer ? answer->status >= 500 || answer->status == 429 : answer.error().code == Code::kIo;
      if (!again || attempt == kPausesMs.size() || (place_.stopping != nullptr && place_.stopping->load())) {
        if (answer && (answer->status < 200 || answer->status > 299)) answer = refused(what.key, *answer);
        return answer;
      }
      ::poll(nullptr, 0, kPausesMs[attempt]);
    }
  }

  // The server refuses signatures that are minutes older or newer than its own clock. True: from now on they have the time of the server.
  bool follow_clock(const HttpAnswer& answer) {
    if (element(answer.body, "Code") != "RequestTimeTooSkewed" || answer.date == 0) return false;
    const std::int64_t ahead = answer.date - env_.wall_clock() / base::kSecond;
    if (std::abs(ahead - server_ahead_) < kSkew) return false;  // that was not it
    server_ahead_ = ahead;
    base::log_warn("backup: " + name() + ": the clock of this machine is " + std::to_string(std::abs(ahead)) + " s " +
                   (ahead > 0 ? "behind" : "ahead of") +
                   " that of the server; set it, since it also names the time of each backup");
    return true;
  }

  Result<HttpAnswer> ask_once(const Ask& what) {
    const std::string host = place_.path_style ? host_ : place_.bucket + "." + host_;
    const std::string path =
        (place_.path_style ? "/" + place_.bucket : "") + (what.key.empty() && place_.path_style ? "" : "/" + what.key);
    const S3Request request{what.method, host, path, what.query, what.body};
    HttpRequest http;
    http.method = what.method;
    http.url =
        scheme_ + "://" + host + url_escape(path, true) + (what.query.empty() ? "" : "?" + url_query(what.query));
    http.headers =
        sign(request, {place_.region, place_.key, place_.secret}, env_.wall_clock() / base::kSecond + server_ahead_);
    http.headers.emplace_back("Expect:");  // no question before the body
    http.headers.emplace_back("Content-Type: application/octet-stream");
    http.body = what.body;
    http.stopping = place_.stopping;
    if (what.to.empty()) {
      auto answer = client_.send(http);
      // A server, or a proxy before it, may break off without an error. Half a list of objects would hide backups.
      if (answer && !is_whole(answer->body))
        return base::make_error(Code::kIo,
                                name() + ": " + what.method + " " + what.key + ": the server's answer breaks off");
      return answer;
    }
    HQL_ASSIGN(file, FileOutput::create(env_, what.to));
    http.to = file.get();
    return client_.send(http);
  }

  base::Error refused(const std::string& key, const HttpAnswer& answer) const {
    const std::string code = element(answer.body, "Code");
    std::string text =
        name() + ": " + (key.empty() ? "" : key + ": ") + "the server answers " + std::to_string(answer.status);
    if (!code.empty()) text.append(" ").append(code).append(": ").append(element(answer.body, "Message"));
    if (code == "RequestTimeTooSkewed") text += "; set the clock of this machine";
    if (code == "SignatureDoesNotMatch" || code == "InvalidAccessKeyId" || code == "ExpiredToken" ||
        code == "InvalidToken")
      text += "; check s3_key, s3_secret and s3_region";
    if (answer.status == 404) return base::make_error(Code::kNotFound, text);
    const bool denied =
        answer.status == 401 || answer.status == 403 || code == "ExpiredToken" || code == "InvalidToken";
    return base::make_error(denied ? Code::kPermission : Code::kIo, text);
  }

  base::Env& env_;
  HttpClient client_;
  const S3Place place_;
  const std::string scheme_;
  const std::string host_;
  std::int64_t server_ahead_ = 0;  // seconds that are added to the own clock in signatures
};

}  // namespace

Result<std::unique_ptr<Store>> open_s3(base::Env& env, S3Place place) {
  const std::size_t slashes = place.url.find("://");
  const std::string scheme = place.url.substr(0, slashes);
  if (slashes == std::string::npos || (scheme != "https" && scheme != "http"))
    return base::make_error(Code::kConfig,
                            "s3_url: \"" + place.url + "\": expected \"https://host\" or \"http://host:port\"");
  std::string host = place.url.substr(slashes + 3);
  while (host.ends_with('/')) host.pop_back();
  if (host.empty() || host.find('/') != std::string::npos)
    return base::make_error(Code::kConfig,
                            "s3_url: \"" + place.url + "\": only the server is wanted here, without a path");
  if (place.bucket.empty() || place.key.empty() || place.secret.empty())
    return base::make_error(Code::kConfig, "s3_bucket, s3_key and s3_secret are needed besides s3_url");
  return std::unique_ptr<Store>(std::make_unique<S3Store>(env, std::move(place), scheme, host));
}

}  // namespace backup
