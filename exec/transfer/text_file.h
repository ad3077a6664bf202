// TextFile: the text of an export, written to a new file beside a running node. It leaves room for the writers of that node. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"
#include "base/os/spare_room.h"

namespace exec::transfer {

class TextFile {
 public:
  TextFile(std::string path, const std::string& data_dir)
      : path_(std::move(path)), room_(base::posix_env(), data_dir) {}

  // The first call creates the file. kFull, kIo.
  base::Status add(std::string_view text) {
    if (!file_) {
      HQL_ASSIGN(file, room_.open(path_, base::OpenMode::kCreate));
      file_ = std::move(file);
    }
    return file_->write(std::exchange(size_, size_ + text.size()), base::view_of(text));
  }
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  const std::string path_;
  base::SpareRoom room_;
  std::unique_ptr<base::File> file_;
  std::uint64_t size_ = 0;
};

}  // namespace exec::transfer
