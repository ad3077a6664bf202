// TextReader: a text file as people save it, part by part as UTF-8 without a byte order mark. It finds the encoding: a byte order mark, the
// zeros of UTF-16, valid UTF-8, else Windows-1252 if the text looks Western. What is ambiguous is an error that names the line.
// One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/result.h"
#include "base/text/line_counter.h"

namespace base {

// Bytes that can be read more than once.
struct ByteSource {
  std::uint64_t size = 0;
  std::function<Result<std::size_t>(std::uint64_t offset, MutableByteView out)> read;  // as File::read()
};
// `bytes` must outlive it.
ByteSource source_of(std::string_view bytes);

// How many LF it has.
std::size_t lines_in(std::string_view text);

class TextReader {
 public:
  struct Options {
    std::string encoding;     // a name that iconv knows; "": find it out. With "utf-8", invalid bytes stay as they are
    bool is_partial = false;  // the source may end inside a character
    std::string advice;       // ends an error about the encoding
  };
  // Reads a file without a byte order mark once. kArgument: the encoding is unknown or ambiguous. Errors of the source.
  static Result<TextReader> open(ByteSource source, Options options);

  // Appends the next part, of some hundred KiB. False: there is none. kArgument: a zero byte, or bytes that the encoding does not have.
  Result<bool> read(std::string& out);
  void rewind();
  // For SQL. If the first part has only CR LF or only CR as its line ends, read() gives LF instead. Rewinds.
  Status unify_line_ends();

  // "UTF-8", "UTF-16LE", "Windows-1252", or as it was named.
  [[nodiscard]] const std::string& encoding() const { return options_.encoding; }
  // For the user: that the encoding is a guess, or that invalid bytes were kept. "": neither.
  [[nodiscard]] const std::string& warning() const { return warning_; }

 private:
  enum class LineEnd : std::uint8_t { kAsItIs, kCrLf, kCr };
  struct CloseIconv {
    void operator()(void* converter) const;
  };
  TextReader(ByteSource source, Options options) : source_(std::move(source)), options_(std::move(options)) {}
  Result<std::string> bytes_at(std::uint64_t offset) const;
  Status find_encoding();
  Status survey();
  // Appends the whole characters of `bytes`, and returns how many bytes they have.
  Result<std::size_t> decode(std::string& bytes, bool is_last, std::string& out);
  [[nodiscard]] Error error_behind(std::string_view text, const std::string& what) const;

  ByteSource source_;
  Options options_;
  std::unique_ptr<void, CloseIconv> converter_;  // null for UTF-8
  std::uint64_t begin_ = 0;                      // behind the byte order mark
  std::uint64_t at_ = 0;
  LineCounter lines_;  // at `at_`
  LineEnd line_end_ = LineEnd::kAsItIs;
  bool holds_cr_ = false;    // the last part ended with a CR, which was not given yet
  bool is_checked_ = false;  // all of it is known to be UTF-8
  std::string warning_;
};

struct Script {
  std::string text;
  std::string encoding;
};
// All of a SQL file at once, with LF as its line end. Errors: as TextReader's.
Result<Script> script_of(std::string_view bytes);

}  // namespace base
