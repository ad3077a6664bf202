// Upload: the body of a request that is a file of any size. It goes to the disk while it arrives.
// On the loop of the server, which never waits for the disk: a lane writes, and the connection reads no more while that is behind.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/lane.h"
#include "base/result.h"

namespace http {

class Upload {
 public:
  struct Options {
    std::string data_dir;
    std::uint64_t announced = 0;  // bytes; 0: the client has not said
    base::Task on_room;           // called on the lane, when has_room() has become true again, or take() has an error
  };
  // `lane` is shared by all uploads of a server.
  Upload(std::shared_ptr<base::Lane> lane, const Options& options);
  ~Upload();
  Upload(const Upload&) = delete;
  Upload& operator=(const Upload&) = delete;

  // `body`: what has arrived and was not taken yet. Empties it. kFull, kIo: of an earlier part, or of the announced size.
  base::Status take(std::string& body);
  [[nodiscard]] bool has_room() const;
  // Bytes that were taken.
  [[nodiscard]] std::uint64_t size() const { return size_; }
  // After the last take(), not on the loop: waits until all is written. The path of the file, which goes with this object. kFull, kIo.
  base::Result<std::string> finish();

 private:
  class Disk;
  void post_write();

  const std::shared_ptr<base::Lane> lane_;
  std::shared_ptr<Disk> disk_;  // shared with the tasks of the lane
  std::uint64_t size_ = 0;
};

}  // namespace http
