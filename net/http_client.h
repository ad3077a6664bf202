// HTTP requests by the system's libcurl, which is loaded when it is first needed: a host that makes no backups to a server does not carry it.
// Any thread, blocking.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/env.h"
#include "base/result.h"

namespace net {

struct HttpAnswer {
  long status = 0;
  std::map<std::string, std::string> headers;  // names in lower case
  std::int64_t date = 0;                       // the server's clock, seconds since 1970; 0: it did not say
  std::string body;                            // at most 16 MiB

  [[nodiscard]] bool succeeded() const { return status >= 200 && status < 300; }
  // Empty when there is no such header.
  [[nodiscard]] std::string header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string() : found->second;
  }
};

// Gets the body of a successful answer as it arrives. A request that is sent again calls start() again.
class HttpReceiver {
 public:
  virtual ~HttpReceiver() = default;
  virtual base::Status start(const HttpAnswer& head) = 0;
  // False: the rest is not wanted. The transfer then ends without an error.
  virtual bool take(base::ByteView bytes) = 0;
  virtual base::Status finish() = 0;
};

struct FileSlice {
  base::File* file = nullptr;
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
};

struct HttpRequest {
  std::string method = "GET";
  std::string url;
  std::string shown_url;             // for errors; empty: `url` without its query
  std::vector<std::string> headers;  // "name: value"
  base::ByteView body;
  FileSlice file;              // if it has a file: the body, instead of `body`
  HttpReceiver* to = nullptr;  // gets the body of a successful answer, instead of `HttpAnswer::body`
  // When one of the two becomes true, the transfer ends within 50 ms.
  const std::atomic<bool>* stopping = nullptr;   // of the node
  const std::atomic<bool>* cancelled = nullptr;  // of the job that the request belongs to
  long seconds_max = 0;                          // for all of it; 0: as long as something moves
  long connect_seconds_max = 15;
  long silent_seconds_max = 60;  // an exchange that moves nothing for so long has failed
  std::string ca_file;           // the authorities to trust; empty: those of the system
  bool direct = false;           // ignore the proxy variables of the environment

  [[nodiscard]] bool interrupted() const;
};

// The error of a request that was interrupted.
base::Error interruption();

// Connects to nothing. kConfig: the system has no libcurl, or libcurl refuses the URL, which is not quoted.
base::Status check_url(const std::string& url);

// Keeps its connection to the server for the next request: a new one costs several times as much as a small request. One thread at a time.
class HttpClient {
 public:
  HttpClient();
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;
  // Follows no redirect. kConfig: the system has no libcurl, or `ca_file` cannot be read. kStopped: interrupted.
  // kIo: no answer, or only a part of it; the text has no query of the URL. Errors of `to` and of `file`.
  base::Result<HttpAnswer> send(const HttpRequest& request);

 private:
  void* easy_ = nullptr;   // libcurl's transfer
  void* multi_ = nullptr;  // libcurl's event loop, which owns the connection
};

}  // namespace net
