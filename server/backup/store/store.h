// Store: where backups are kept: a folder, or a bucket of an S3 server. An object has a key like a path, "full/20261222T170014651Z-7/manifest.json".
// Every call blocks. Any thread, also several at once.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/result.h"

namespace node {
struct Config;
}

namespace backup {

struct Object {
  std::string key;
  std::uint64_t bytes = 0;
};

class Store {
 public:
  virtual ~Store() = default;
  // For people, without secrets: "folder /var/backups/app" or "bucket backups at s3.example.com".
  [[nodiscard]] virtual std::string name() const = 0;
  // Then all nodes see the same objects. A folder may be one node's own.
  [[nodiscard]] virtual bool is_server() const { return false; }
  // Stores the file `path`. The object is complete or not there; one of the same key is replaced.
  // kFull, kIo, kPermission, kNotFound (the folder or bucket).
  virtual base::Status put(const std::string& key, const std::string& path) = 0;
  // `length` bytes of the object from `offset` on; fewer where it ends before. `length` is not 0. kNotFound, kIo, kPermission.
  virtual base::Result<base::Bytes> read(const std::string& key, std::uint64_t offset, std::size_t length) = 0;
  // The objects whose keys begin with `prefix`, by key.
  virtual base::Result<std::vector<Object>> list(const std::string& prefix) = 0;
  // kIo: a listing would show what is beneath a mount point, and not the volume.
  virtual base::Status check_mounted() { return {}; }
  // A success too when there is no such object.
  virtual base::Status remove(const std::string& key) = 0;
  // Frees what dead processes have left of their uploads. Uploads that still make progress stay.
  virtual base::Status abort_stale_uploads() { return {}; }
};

// Touches nothing yet. put() and list() create the folder when it is missing, and fail when they cannot.
std::unique_ptr<Store> open_folder(base::Env& env, const std::string& path);

// How long a request to an S3 server is tried.
enum class Patience : std::uint8_t {
  kLong,   // four retries in about 12 s; 15 s to connect; a connection may be silent for 60 s
  kShort,  // for a caller that repeats by itself: one quick retry; 5 s to connect; 10 s of silence
};

struct S3Place {
  std::string url;  // of the server, "https://s3.eu-central-1.amazonaws.com"; it may have a path
  std::string bucket;
  std::string prefix;  // the store's keys are relative to it; empty, or ends in '/'
  std::string region = "us-east-1";
  bool path_style = true;  // bucket in the path; else in the host name
  std::string key;  // access key; empty: the credentials are found as AWS's own tools find them (docs/operations/s3.md)
  std::string secret;
  std::string session_token;
  std::string storage_class = {};  // empty: the bucket's default
  std::string sse = {};            // server-side encryption; empty: the bucket's default
  std::string sse_kms_key_id = {};
  const std::atomic<bool>* stopping = nullptr;  // becomes true: a call that runs ends with kStopped
  Patience patience = Patience::kLong;
};
// All but `stopping` and `patience`.
S3Place s3_place(const node::Config& config);
// Does not connect yet. `env`: for the files that are sent. kConfig: something of `place` is missing or wrong, or there are no credentials.
// In the store's calls kNotFound always means the object. A missing bucket, or a redirect, is kConfig.
base::Result<std::unique_ptr<Store>> open_s3(base::Env& env, S3Place place);

}  // namespace backup
