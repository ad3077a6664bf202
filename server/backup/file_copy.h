// Copying a file, and reading one from the front. Any thread, blocking.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "base/result.h"

namespace backup {

inline constexpr std::size_t kPieceSize = std::size_t{1} << 20;  // bytes that are read or written at once

// Makes `to` a copy of `from`, and `durable` when it is to survive a loss of power. What was there is replaced.
base::Status copy_file(base::Env& env, const std::string& from, const std::string& to, bool durable);

// Writes one piece after the other.
class Output {
 public:
  virtual ~Output() = default;
  virtual base::Status write(base::ByteView bytes) = 0;
};

class Discard final : public Output {
 public:
  base::Status write(base::ByteView) override { return {}; }
};

class FileOutput final : public Output {
 public:
  // Begins the file anew.
  static base::Result<std::unique_ptr<FileOutput>> create(base::Env& env, const std::string& path);
  explicit FileOutput(std::unique_ptr<base::File> file) : file_(std::move(file)) {}
  base::Status write(base::ByteView bytes) override;
  base::Status sync() { return file_->sync(); }
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  std::unique_ptr<base::File> file_;
  std::uint64_t size_ = 0;
};

// Reads one piece after the other.
class Input {
 public:
  virtual ~Input() = default;
  // Fills `out` as far as the input goes; returns how many bytes there were.
  virtual base::Result<std::size_t> read(base::MutableByteView out) = 0;
  // Fills all of `out`. kCorrupt: the input ends before.
  base::Status read_all(base::MutableByteView out);
  [[nodiscard]] virtual std::string name() const = 0;  // for errors
};

class FileInput final : public Input {
 public:
  static base::Result<std::unique_ptr<FileInput>> open(base::Env& env, const std::string& path);
  FileInput(std::unique_ptr<base::File> file, std::string path) : file_(std::move(file)), path_(std::move(path)) {}
  base::Result<std::size_t> read(base::MutableByteView out) override;
  [[nodiscard]] std::string name() const override { return path_; }

 private:
  std::unique_ptr<base::File> file_;
  const std::string path_;
  std::uint64_t at_ = 0;
};

// Writes all that `from` has left.
base::Status copy(Input& from, Output& to);

}  // namespace backup
