// Reads a whole file in blocks. An iterator over its bytes is far slower in code that is not optimized. Any thread.
#pragma once

#include <fstream>
#include <sstream>
#include <string>
#include <utility>

namespace test_support {

// Empty if the file is missing.
inline std::string read_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return std::move(text).str();
}

}  // namespace test_support
