// See http.h. libcurl's functions are looked up by name: nothing links it.
// A transfer runs in our own loop over the multi interface, because curl_easy_perform() looks at a stop flag only once a second.
#include "net/http_client.h"

#include <curl/curl.h>
#include <dlfcn.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "base/os/posix_env.h"
#include "base/text/ascii.h"

namespace net {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr std::size_t kBodyMax = std::size_t{16} << 20;
constexpr int kPollMs = 40;               // between two looks at the stop flags
constexpr long kBufferSize = 256L << 10;  // of a large transfer; libcurl's default costs more system calls

struct Library {
  decltype(&curl_global_init) global_init;
  decltype(&curl_easy_init) init;
  decltype(&curl_easy_setopt) setopt;
  decltype(&curl_easy_getinfo) getinfo;
  decltype(&curl_easy_cleanup) cleanup;
  decltype(&curl_easy_reset) reset;
  decltype(&curl_easy_strerror) text_of;
  decltype(&curl_slist_append) append;
  decltype(&curl_slist_free_all) free_list;
  decltype(&curl_getdate) date_of;
  decltype(&curl_multi_init) multi_init;
  decltype(&curl_multi_cleanup) multi_cleanup;
  decltype(&curl_multi_add_handle) add;
  decltype(&curl_multi_remove_handle) remove;
  decltype(&curl_multi_perform) perform;
  decltype(&curl_multi_poll) poll;
  decltype(&curl_multi_info_read) outcome;
  decltype(&curl_url) url_init;
  decltype(&curl_url_set) url_set;
  decltype(&curl_url_cleanup) url_cleanup;
};

std::optional<Library> load() {
  void* const handle = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  if (handle == nullptr) return std::nullopt;
  bool whole = true;
  const auto look_up = [&]<class Function>(const char* name, Function& out) {
    out = reinterpret_cast<Function>(::dlsym(handle, name));
    whole = whole && out != nullptr;
  };
  Library curl{};
  look_up("curl_global_init", curl.global_init);
  look_up("curl_easy_init", curl.init);
  look_up("curl_easy_setopt", curl.setopt);
  look_up("curl_easy_getinfo", curl.getinfo);
  look_up("curl_easy_cleanup", curl.cleanup);
  look_up("curl_easy_reset", curl.reset);
  look_up("curl_easy_strerror", curl.text_of);
  look_up("curl_slist_append", curl.append);
  look_up("curl_slist_free_all", curl.free_list);
  look_up("curl_getdate", curl.date_of);
  look_up("curl_multi_init", curl.multi_init);
  look_up("curl_multi_cleanup", curl.multi_cleanup);
  look_up("curl_multi_add_handle", curl.add);
  look_up("curl_multi_remove_handle", curl.remove);
  look_up("curl_multi_perform", curl.perform);
  look_up("curl_multi_poll", curl.poll);
  look_up("curl_multi_info_read", curl.outcome);
  look_up("curl_url", curl.url_init);
  look_up("curl_url_set", curl.url_set);
  look_up("curl_url_cleanup", curl.url_cleanup);
  if (!whole || curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) return std::nullopt;
  return curl;
}

const std::optional<Library>& library() {
  static const std::optional<Library> loaded = load();
  return loaded;
}

base::Error no_library() {
  return base::make_error(Code::kConfig,
                          "requests to a server need libcurl 7.66 or later, which this system does not have; install "
                          "the package libcurl4");
}

base::Error out_of_memory() { return base::make_error(Code::kInternal, "libcurl: no memory"); }

// One request and its answer.
class Transfer {
 public:
  Transfer(const Library& curl, CURLM* multi, CURL* easy, const HttpRequest& request)
      : curl_(curl), multi_(multi), easy_(easy), request_(request) {}
  ~Transfer() {
    curl_.remove(multi_, easy_);
    curl_.reset(easy_);  // the options, not the connection
    curl_.free_list(headers_);
  }
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  Result<HttpAnswer> run() {
    for (const std::string& header : request_.headers) {
      curl_slist* const longer = curl_.append(headers_, header.c_str());
      if (longer == nullptr) return out_of_memory();
      headers_ = longer;
    }
    set_options();
    set_body();
    if (curl_.add(multi_, easy_) != CURLM_OK) return out_of_memory();
    HQL_ASSIGN(code, drive());
    HQL_TRY(failed_);
    if (code == CURLE_SSL_CACERT_BADFILE && !request_.ca_file.empty())
      return base::make_error(Code::kConfig, request_.ca_file + ": expected a readable file of PEM certificates");
    if (code != CURLE_OK && !enough_) return failure(curl_.text_of(code));
    curl_.getinfo(easy_, CURLINFO_RESPONSE_CODE, &answer_.status);
    if (request_.to != nullptr && answer_.succeeded()) {
      if (!started_) HQL_TRY(request_.to->start(answer_));
      HQL_TRY(request_.to->finish());
    }
    return std::move(answer_);
  }

 private:
  void set_options() {
    curl_.setopt(easy_, CURLOPT_URL, request_.url.c_str());
    curl_.setopt(easy_, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    curl_.setopt(easy_, CURLOPT_HTTPHEADER, headers_);
    curl_.setopt(easy_, CURLOPT_NOSIGNAL, 1L);
    curl_.setopt(easy_, CURLOPT_PATH_AS_IS, 1L);  // the signature is over the path as it is
    curl_.setopt(easy_, CURLOPT_CONNECTTIMEOUT, request_.connect_seconds_max);
    curl_.setopt(easy_, CURLOPT_TIMEOUT, request_.seconds_max);
    curl_.setopt(easy_, CURLOPT_WRITEFUNCTION, on_body);
    curl_.setopt(easy_, CURLOPT_WRITEDATA, this);
    curl_.setopt(easy_, CURLOPT_HEADERFUNCTION, on_header);
    curl_.setopt(easy_, CURLOPT_HEADERDATA, this);
#if LIBCURL_VERSION_NUM >= 0x075700
    curl_.setopt(easy_, CURLOPT_QUICK_EXIT, 1L);  // an interrupted transfer does not wait for the DNS
#endif
    if (request_.to != nullptr) curl_.setopt(easy_, CURLOPT_BUFFERSIZE, kBufferSize);
    if (request_.direct) curl_.setopt(easy_, CURLOPT_PROXY, "");
    if (!request_.ca_file.empty()) {
      curl_.setopt(easy_, CURLOPT_CAINFO, request_.ca_file.c_str());
      curl_.setopt(easy_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    }
  }

  void set_body() {
    if (request_.file.file != nullptr) {
      curl_.setopt(easy_, CURLOPT_UPLOAD, 1L);
      curl_.setopt(easy_, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request_.file.size));
      curl_.setopt(easy_, CURLOPT_READFUNCTION, on_read);
      curl_.setopt(easy_, CURLOPT_READDATA, this);
      curl_.setopt(easy_, CURLOPT_SEEKFUNCTION, on_seek);
      curl_.setopt(easy_, CURLOPT_SEEKDATA, this);
      if (request_.file.size > kBufferSize) curl_.setopt(easy_, CURLOPT_UPLOAD_BUFFERSIZE, kBufferSize);
    } else if (request_.method == "PUT" || request_.method == "POST") {
      curl_.setopt(easy_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
      curl_.setopt(easy_, CURLOPT_POSTFIELDS, request_.body.empty() ? "" : base::text_of(request_.body).data());
    } else if (request_.method == "HEAD") {
      curl_.setopt(easy_, CURLOPT_NOBODY, 1L);
    }
  }

  // Runs the transfer until libcurl is done with it, it is interrupted, or it has been silent for too long.
  Result<CURLcode> drive() {
    curl_off_t moved = 0;
    base::Micros moved_at = base::now();
    while (!request_.interrupted()) {
      int count = 0;
      if (curl_.perform(multi_, &count) != CURLM_OK) return out_of_memory();
      if (const CURLMsg* const done = curl_.outcome(multi_, &count)) return done->data.result;
      if (const curl_off_t total = bytes_moved(); total != moved) {
        moved = total;
        moved_at = base::now();
      } else if (base::now() - moved_at > request_.silent_seconds_max * base::kSecond) {
        return failure("Timeout was reached: nothing moved for " + std::to_string(request_.silent_seconds_max) + " s");
      }
      if (curl_.poll(multi_, nullptr, 0, kPollMs, nullptr) != CURLM_OK) return out_of_memory();
    }
    return interruption();
  }

  [[nodiscard]] curl_off_t bytes_moved() const {
    curl_off_t up = 0;
    curl_off_t down = 0;
    curl_.getinfo(easy_, CURLINFO_SIZE_UPLOAD_T, &up);
    curl_.getinfo(easy_, CURLINFO_SIZE_DOWNLOAD_T, &down);
    return up + down;
  }

  [[nodiscard]] base::Error failure(const std::string& why) const {
    const std::string& url = request_.shown_url.empty() ? request_.url : request_.shown_url;
    return base::make_error(Code::kIo, request_.method + " " + url.substr(0, url.find('?')) + ": " + why);
  }

  // False ends the transfer.
  bool take_body(std::string_view bytes) {
    curl_.getinfo(easy_, CURLINFO_RESPONSE_CODE, &answer_.status);
    if (request_.to == nullptr || !answer_.succeeded()) {
      if (answer_.body.size() + bytes.size() > kBodyMax) failed_ = failure("the answer is larger than 16 MiB");
      if (failed_) answer_.body += bytes;
      return failed_.has_value();
    }
    if (!std::exchange(started_, true)) failed_ = request_.to->start(answer_);
    if (!failed_) return false;
    enough_ = !request_.to->take(base::view_of(bytes));
    return !enough_;
  }

  // libcurl limits the size of all headers together.
  void take_header(std::string_view line) {
    if (line.starts_with("HTTP/")) {  // a proxy's answer, or "100 Continue", may have come before
      answer_ = {};
      return;
    }
    const std::size_t colon = line.find(':');
    const std::size_t begin = line.find_first_not_of(" \t\r\n", colon + 1);
    if (colon == std::string_view::npos || begin == std::string_view::npos) return;
    const std::string name = base::lower_case(std::string(line.substr(0, colon)));
    std::string value(line.substr(begin, line.find_last_not_of(" \t\r\n") - begin + 1));
    if (name == "date") answer_.date = std::max<std::int64_t>(0, curl_.date_of(value.c_str(), nullptr));
    answer_.headers[name] = std::move(value);
  }

  std::size_t give_body(base::MutableByteView out) {
    const FileSlice& slice = request_.file;
    out = out.first(std::min<std::uint64_t>(out.size(), slice.size - sent_));
    const auto size = slice.file->read(slice.offset + sent_, out);
    if (!size) failed_ = size.error();
    if (size && *size < out.size()) failed_ = failure("the file became shorter while it was sent");
    if (!failed_) return CURL_READFUNC_ABORT;
    sent_ += out.size();
    return out.size();
  }

  // libcurl's callbacks, which must not throw.
  static std::size_t on_body(char* data, std::size_t, std::size_t size, void* self) noexcept {
    try {
      return static_cast<Transfer*>(self)->take_body({data, size}) ? size : 0;
    } catch (...) {
      return 0;
    }
  }
  static std::size_t on_header(char* data, std::size_t, std::size_t size, void* self) noexcept {
    try {
      static_cast<Transfer*>(self)->take_header({data, size});
      return size;
    } catch (...) {
      return 0;
    }
  }
  static std::size_t on_read(char* data, std::size_t, std::size_t size, void* self) noexcept {
    try {
      return static_cast<Transfer*>(self)->give_body({reinterpret_cast<std::byte*>(data), size});
    } catch (...) {
      return CURL_READFUNC_ABORT;
    }
  }
  // libcurl rewinds the body when a kept connection turns out to be closed.
  static int on_seek(void* self, curl_off_t offset, int origin) noexcept {
    if (origin != SEEK_SET || offset != 0) return CURL_SEEKFUNC_FAIL;
    static_cast<Transfer*>(self)->sent_ = 0;
    return CURL_SEEKFUNC_OK;
  }

  const Library& curl_;
  CURLM* const multi_;
  CURL* const easy_;
  const HttpRequest& request_;
  curl_slist* headers_ = nullptr;
  HttpAnswer answer_;
  Status failed_;           // in a callback
  std::uint64_t sent_ = 0;  // bytes of `request_.file`
  bool started_ = false;    // `request_.to` has seen the head
  bool enough_ = false;     // `request_.to` has ended the transfer
};

}  // namespace

bool HttpRequest::interrupted() const {
  return (stopping != nullptr && stopping->load()) || (cancelled != nullptr && cancelled->load());
}

base::Error interruption() { return base::make_error(Code::kStopped, "the node is stopping; the transfer was ended"); }

Status check_url(const std::string& url) {
  const auto& curl = library();
  if (!curl) return no_library();
  CURLU* const parsed = curl->url_init();
  if (parsed == nullptr) return out_of_memory();
  const CURLUcode code = curl->url_set(parsed, CURLUPART_URL, url.c_str(), CURLU_GUESS_SCHEME);
  curl->url_cleanup(parsed);
  if (code == CURLUE_OK) return {};
  return base::make_error(Code::kConfig, "it is no valid URL; check its host and port, and percent-encode spaces");
}

HttpClient::HttpClient() = default;
HttpClient::~HttpClient() {
  if (easy_ != nullptr) library()->cleanup(easy_);
  if (multi_ != nullptr) library()->multi_cleanup(multi_);
}

Result<HttpAnswer> HttpClient::send(const HttpRequest& request) {
  const auto& curl = library();
  if (!curl) return no_library();
  if (easy_ == nullptr) easy_ = curl->init();
  if (multi_ == nullptr) multi_ = curl->multi_init();
  if (easy_ == nullptr || multi_ == nullptr) return out_of_memory();
  return Transfer(*curl, multi_, easy_, request).run();
}

}  // namespace net
