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
  // Stores the file `path`. The object is complete or not there; one of the same key is replaced.
  // kFull, kIo, kPermission, kNotFound (the folder or bucket).
  virtual base::Status put(const std::string& key, const std::string& path) = 0;
  // Writes the object into the new file `path`, which is not durable. kNotFound, kIo, kCorrupt: less came than the server has.
  virtual base::Status get(const std::string& key, const std::string& path) = 0;
  // `length` bytes of the object from `offset` on; fewer where it ends before. `length` is not 0. kNotFound, kIo, kPermission.
  virtual base::Result<base::Bytes> read(const std::string& key, std::uint64_t offset, std::size_t length) = 0;
  // The objects whose keys begin with `prefix`, by key.
  virtual base::Result<std::vector<Object>> list(const std::string& prefix) = 0;
  // A success too when there is no such object.
  virtual base::Status remove(const std::string& key) = 0;
  // Frees what dead processes have left of their uploads. Uploads that still make progress stay.
  virtual base::Status abort_stale_uploads() { return {}; }
};

// The folder is made when it is missing.
base::Result<std::unique_ptr<Store>> open_folder(base::Env& env, const std::string& path);

struct S3Place {
  std::string url;  // of the server, "https://s3.eu-central-1.amazonaws.com"
  std::string bucket;
  std::string region = "us-east-1";
  bool path_style = true;  // bucket in the path; else in the host name
  std::string key;         // access key
  std::string secret;
  const std::atomic<bool>* stopping = nullptr;  // becomes true: a transfer that runs ends with kStopped
};
// Does not connect yet. `env`: for the files that are sent and fetched. kConfig: something of it is missing or wrong.
base::Result<std::unique_ptr<Store>> open_s3(base::Env& env, S3Place place);

}  // namespace backup
