// See text_reader.h. iconv of the C library converts.
#include "base/text/text_reader.h"

#include <iconv.h>

#include <algorithm>
#include <cerrno>

#include "base/error_facts.h"
#include "base/text/ascii.h"
#include "base/text/utf8.h"

namespace base {
namespace {

constexpr std::size_t kPart = std::size_t{256} << 10;
constexpr std::size_t kCharacterMax = 4;  // bytes in UTF-8
constexpr char kUtf8[] = "UTF-8";
constexpr std::pair<std::string_view, const char*> kMarks[] = {{"\xef\xbb\xbf", kUtf8},
                                                               {{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                                                               {{"\0\0\xfe\xff", 4}, "UTF-32BE"},
                                                               {"\xff\xfe", "UTF-16LE"},
                                                               {"\xfe\xff", "UTF-16BE"}};

bool is_high(char letter) { return static_cast<unsigned char>(letter) >= 0x80; }

// Without its last character, if that may go on in the next part.
std::string_view without_cut_character(std::string_view text) {
  for (std::size_t back = 1; back < kCharacterMax && back <= text.size(); ++back)
    if (static_cast<unsigned char>(text[text.size() - back]) >= 0xc0) return text.substr(0, text.size() - back);
  return text;
}

// Without a byte order mark: ASCII has a zero in every second byte. "": it is something else.
const char* utf16_of(std::string_view head) {
  head = head.substr(0, 512);
  std::size_t zeros[2] = {0, 0};
  for (std::size_t at = 0; at < head.size(); ++at) zeros[at % 2] += head[at] == '\0' ? 1U : 0U;
  const std::size_t most = std::max(zeros[0], zeros[1]);
  if (most < 2 || most < head.size() / 8 || std::min(zeros[0], zeros[1]) * 8 > most) return "";
  return zeros[1] > zeros[0] ? "UTF-16LE" : "UTF-16BE";
}

// Whether the byte at `at` is likely in Windows-1252. Cyrillic, Greek and Asian texts have runs of high bytes. The accents of MS-DOS and
// of Mac OS would be capitals and rare signs behind a small letter.
bool is_western(std::string_view text, std::size_t at) {
  constexpr std::size_t kRun = 4;
  const auto is_one_of = [&](std::string_view bytes) { return bytes.find(text[at]) != std::string_view::npos; };
  const std::string_view run = text.substr(at, kRun);
  if (is_one_of("\x81\x8d\x8f\x90\x9d") || (run.size() == kRun && std::all_of(run.begin(), run.end(), is_high)))
    return false;
  const bool in_word = at > 0 && text[at - 1] >= 'a' && text[at - 1] <= 'z';
  return !in_word || !is_one_of("\x82\x83\x84\x87\x88\x89\x8a\x8b\x8c\x8e\x9f");
}

void remove_cr_before_lf(std::string& text) {
  std::size_t kept = 0;
  for (std::size_t at = 0; at < text.size(); ++at)
    if (text[at] != '\r' || text[at + 1] != '\n') text[kept++] = text[at];
  text.resize(kept);
}

}  // namespace

ByteSource source_of(std::string_view bytes) {
  return {bytes.size(), [bytes](std::uint64_t offset, MutableByteView out) -> Result<std::size_t> {
            return bytes.copy(reinterpret_cast<char*>(out.data()), out.size(),
                              std::min<std::uint64_t>(offset, bytes.size()));
          }};
}

std::size_t lines_in(std::string_view text) {
  std::size_t count = 0;
  for (std::size_t at = text.find('\n'); at != std::string_view::npos; at = text.find('\n', at + 1)) ++count;
  return count;
}

void TextReader::CloseIconv::operator()(void* converter) const { iconv_close(converter); }

Result<TextReader> TextReader::open(ByteSource source, Options options) {
  TextReader reader(std::move(source), std::move(options));
  HQL_TRY(reader.find_encoding());
  if (reader.encoding() != kUtf8) {
    void* const converter = reader.encoding().find_first_of("/,") == std::string::npos
                                ? iconv_open(kUtf8, reader.encoding().c_str())
                                : nullptr;
    if (converter == nullptr || reinterpret_cast<std::intptr_t>(converter) == -1)
      return make_error(Code::kArgument,
                        "the encoding \"" + reader.encoding() + "\" is not known here; `iconv -l` lists the names");
    reader.converter_.reset(converter);
  }
  reader.rewind();
  return reader;
}

Result<std::string> TextReader::bytes_at(std::uint64_t offset) const {
  std::string bytes(std::min<std::uint64_t>(kPart, source_.size - offset), '\0');
  HQL_ASSIGN(size, source_.read(offset, {reinterpret_cast<std::byte*>(bytes.data()), bytes.size()}));
  if (size != bytes.size()) return make_error(Code::kIo, "the file became shorter while it was read");
  return bytes;
}

Status TextReader::find_encoding() {
  std::string& encoding = options_.encoding;
  if (equals_ignoring_case(encoding, "utf8") || equals_ignoring_case(encoding, kUtf8)) encoding = kUtf8;
  HQL_ASSIGN(head, bytes_at(0));
  for (const auto& [mark, name] : kMarks) {
    if (!head.starts_with(mark)) continue;
    begin_ = mark.size();
    if (encoding.empty() && std::string_view(name) == kUtf8) return survey();
    if (encoding.empty() || std::string_view(name) != kUtf8) encoding = name;
    return {};
  }
  if (encoding.empty()) encoding = utf16_of(head);
  return encoding.empty() ? survey() : ok();
}

// Decides between UTF-8 and Windows-1252.
Status TextReader::survey() {
  std::uint64_t invalid = 0;  // the first line of each kind; 0: there is none
  std::uint64_t valid = begin_ > 0 ? 1 : 0;
  std::uint64_t foreign = 0;
  LineCounter lines;
  for (std::uint64_t at = begin_; at < source_.size && (invalid == 0 || (valid == 0 && foreign == 0));) {
    HQL_ASSIGN(bytes, bytes_at(at));
    const bool is_last = at + bytes.size() == source_.size;
    const std::string_view part = is_last && !options_.is_partial ? bytes : without_cut_character(bytes);
    for (std::string_view rest = part; !rest.empty();) {
      const std::string_view good = rest.substr(0, utf8_prefix(rest));
      if (const auto high = valid == 0 ? std::find_if(good.begin(), good.end(), is_high) : good.end();
          high != good.end())
        valid = lines.line_behind({good.begin(), high});
      lines.add(good);
      rest.remove_prefix(good.size());
      if (rest.empty()) break;
      if (invalid == 0) invalid = lines.line();
      if (foreign == 0 && !is_western(part, part.size() - rest.size())) foreign = lines.line();
      lines.add(rest.front());
      rest.remove_prefix(1);
    }
    at += is_last ? bytes.size() : part.size();
  }
  options_.encoding = invalid == 0 ? kUtf8 : "Windows-1252";
  is_checked_ = true;
  if (invalid == 0) return {};
  const std::string where = "line " + std::to_string(foreign != 0 ? foreign : invalid);
  if (foreign != 0)
    return advised_error(Code::kArgument, where + ": the encoding is neither UTF-8 nor Windows-1252", options_.advice);
  if (valid != 0)
    return advised_error(Code::kArgument,
                         where + ": the encoding is not UTF-8, although line " + std::to_string(valid) + " looks so",
                         options_.advice);
  warning_ = where + " is not UTF-8, so the file was read as Windows-1252; if letters are wrong, " + options_.advice;
  return {};
}

void TextReader::rewind() {
  at_ = begin_;
  lines_ = {};
  holds_cr_ = false;
  if (converter_) iconv(converter_.get(), nullptr, nullptr, nullptr, nullptr);
}

Error TextReader::error_behind(std::string_view text, const std::string& what) const {
  return make_error(Code::kArgument, "line " + std::to_string(lines_.line_behind(text)) + ": " + what);
}

Result<std::size_t> TextReader::decode(std::string& bytes, bool is_last, std::string& out) {
  const bool may_be_cut = !is_last || options_.is_partial;
  if (!converter_) {
    if (may_be_cut) bytes.resize(without_cut_character(bytes).size());
    if (const std::size_t good = is_checked_ || !warning_.empty() ? bytes.size() : utf8_prefix(bytes);
        good < bytes.size())
      warning_ = error_behind({bytes.data(), good}, "text that is not UTF-8 was stored byte for byte").message;
    out.swap(bytes);
    return out.size();
  }
  out.resize(bytes.size() * kCharacterMax);
  char* from = bytes.data();
  char* to = out.data();
  std::size_t left = bytes.size();
  std::size_t room = out.size();
  const bool stopped = iconv(converter_.get(), &from, &left, &to, &room) == static_cast<std::size_t>(-1);
  const bool is_cut = stopped && errno == EINVAL;
  out.resize(out.size() - room);
  if (stopped && !(is_cut && may_be_cut))
    return advised_error(Code::kArgument,
                         error_behind(out, "these bytes are no text in the encoding " + encoding()).message,
                         options_.advice);
  return bytes.size() - left;
}

Result<bool> TextReader::read(std::string& out) {
  if (at_ >= source_.size) return false;
  HQL_ASSIGN(bytes, bytes_at(at_));
  const bool is_last = at_ + bytes.size() == source_.size;
  std::string text;
  HQL_ASSIGN(taken, decode(bytes, is_last, text));
  if (const std::size_t zero = text.find('\0'); zero != std::string::npos)
    return advised_error(Code::kArgument,
                         error_behind({text.data(), zero}, "there is a zero byte, which no text file has").message,
                         "remove it, or check the encoding");
  at_ = is_last ? source_.size : at_ + taken;
  lines_.add(text);
  if (is_last && text.ends_with("\n\x1a")) text.pop_back();  // MS-DOS marks the end so
  if (line_end_ == LineEnd::kCr) std::replace(text.begin(), text.end(), '\r', '\n');
  if (line_end_ == LineEnd::kCrLf) {
    if (std::exchange(holds_cr_, false)) text.insert(0, 1, '\r');
    holds_cr_ = !is_last && text.ends_with('\r');
    if (holds_cr_) text.pop_back();
    remove_cr_before_lf(text);
  }
  out += text;
  return true;
}

// A CR in a literal of a file with other line ends is data. So is one in a script of one line.
Status TextReader::unify_line_ends() {
  line_end_ = LineEnd::kAsItIs;
  rewind();
  std::string head;
  HQL_TRY(read(head));
  rewind();
  const std::size_t size = head.size();
  const bool ends_lines =
      head.find(";\r") != std::string::npos || head.ends_with('\r') || head.ends_with("\r\n") || head.starts_with("--");
  const std::size_t lines = lines_in(head);
  remove_cr_before_lf(head);
  if (ends_lines && size - head.size() == lines) line_end_ = lines == 0 ? LineEnd::kCr : LineEnd::kCrLf;
  if (line_end_ == LineEnd::kCr && head.find('\r') == std::string::npos) line_end_ = LineEnd::kAsItIs;
  return {};
}

Result<Script> script_of(std::string_view bytes) {
  HQL_ASSIGN(reader, TextReader::open(source_of(bytes), {.advice = "save the file as UTF-8"}));
  HQL_TRY(reader.unify_line_ends());
  Script script{"", reader.encoding()};
  for (;;) {
    HQL_ASSIGN(more, reader.read(script.text));
    if (!more) return script;
  }
}

}  // namespace base
