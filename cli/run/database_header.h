// Whether a plain file is a SQLite database. Any thread; this process must not have a lock on the file.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

namespace cli {

// A regular file that is not empty, and ends with a page.
inline bool has_whole_pages(const std::string& path) {
  constexpr std::uintmax_t kPageSizeMin = 512;
  std::error_code irregular;
  const std::uintmax_t size = std::filesystem::file_size(path, irregular);
  return !irregular && size != 0 && size % kPageSizeMin == 0;
}

// The first 100 bytes. Empty: it is no regular file, or begins with other text than SQLite's.
inline std::string database_header(const std::string& path) {
  std::string header(100, '\0');
  if (std::error_code missing; std::filesystem::is_regular_file(path, missing))
    std::ifstream(path).read(header.data(), std::ssize(header));
  return header.starts_with("SQLite format 3") ? header : "";
}

}  // namespace cli
