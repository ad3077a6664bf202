// See csv_records.h. libcsv does not tell its callback whether a field was quoted, and its strict mode refuses a quote inside a plain field
// (5" disk). So each quote goes to it alone, and this file notes whether it begins a field. Each line end goes alone too: lines are
// counted in the text itself, because libcsv drops spaces without a callback.
#include "exec/transfer/csv/csv_records.h"

#include <algorithm>
#include <utility>

#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/report.h"
#include "exec/transfer/row_memory.h"
#include "vfs/boundary.h"

namespace exec::transfer {
namespace {

constexpr unsigned char kStrict = CSV_STRICT | CSV_REPALL_NL;
constexpr std::size_t kGrowth = std::size_t{1} << 20;  // of the buffer for one field, at most
constexpr std::size_t kFieldsMax = 32'768;             // a spreadsheet has half as many columns

bool is_quote_or_line_end(char letter) { return letter == '"' || letter == '\r' || letter == '\n'; }

}  // namespace

bool is_empty(const CsvField& field) { return !field.is_quoted && trimmed(field.text).empty(); }

bool is_empty(const CsvRecord& record) { return has_width(record, 0, 0); }

bool has_needless_quotes(const CsvField& field, char separator) {
  return field.is_quoted && field.text.find(separator) == std::string_view::npos &&
         field.text.find(',') == std::string_view::npos;
}

bool has_width(const CsvRecord& record, std::size_t count_min, std::size_t count_max) {
  for (std::size_t i = count_max; i < record.fields.size(); ++i)
    if (!is_empty(record.fields[i])) return false;
  return record.fields.size() >= count_min;
}

std::size_t named_width(const std::vector<std::string>& names) {
  std::size_t width = names.size();
  while (width > 0 && names[width - 1].empty()) --width;
  return width;
}

CsvRecords::CsvRecords(const CsvDialect& dialect, Take take)
    : take_(std::move(take)), dialect_(dialect), skip_(dialect.skip) {
  csv_init(&parser_, kStrict);
  csv_set_delim(&parser_, static_cast<unsigned char>(dialect.separator));
  if (!dialect.trims) csv_set_space_func(&parser_, [](unsigned char) { return 0; });
  if (!dialect.quoting) csv_set_quote(&parser_, 0);  // no text has a zero byte
  record_.line = 1;
}

void CsvRecords::on_field(void* text, std::size_t size, void* self) noexcept {
  auto& records = *static_cast<CsvRecords*>(self);
  if (!records.status_ || records.has_no_memory_) return;
  records.has_no_memory_ = vfs::boundary(true, [&] {
    records.status_ = records.add_field({static_cast<const char*>(text), size});
    return false;
  });
}

void CsvRecords::on_end(int /*letter*/, void* self) noexcept {
  auto& records = *static_cast<CsvRecords*>(self);
  if (!records.status_ || records.has_no_memory_) return;
  records.has_no_memory_ = vfs::boundary(true, [&] {
    records.status_ = records.end_record();
    return false;
  });
}

base::Status CsvRecords::add_field(std::string_view text) {
  if (ends_.size() >= kFieldsMax)
    return wrong_line(record_.line, "it has more than " + std::to_string(kFieldsMax) + " fields");
  texts_ += text;
  ends_.push_back(texts_.size());
  record_.fields.push_back({{}, std::exchange(is_quoted_, false)});
  return {};
}

base::Status CsvRecords::end_record() {
  for (std::size_t i = 0, begin = 0; i < ends_.size(); begin = ends_[i++])
    record_.fields[i].text = std::string_view(texts_).substr(begin, ends_[i] - begin);
  HQL_TRY(take_(record_));
  size_ = 0;
  texts_.clear();
  ends_.clear();
  record_.fields.clear();
  record_.line = lines_.line();
  return {};
}

void CsvRecords::skip_lines(std::string_view& text) {
  for (; skip_ > 0 && !text.empty(); text.remove_prefix(1)) {
    if (lines_.add(text.front())) --skip_;
    record_.line = lines_.line();
  }
}

void CsvRecords::parse(std::string_view text, unsigned char options) {
  // Quotes and separators are not kept, so the buffers may hold less than was added.
  size_ = std::min(size_, texts_.size() + csv_get_buffer_size(&parser_)) + text.size();
  csv_set_opts(&parser_, options);
  csv_set_blk_size(&parser_, std::min(csv_get_buffer_size(&parser_) + text.size(), kGrowth));
  if (!status_ || csv_parse(&parser_, text.data(), text.size(), on_field, on_end, this) == text.size() || !status_)
    return;
  has_no_memory_ = has_no_memory_ || csv_error(&parser_) != CSV_EPARSE;
  status_ = wrong_line(record_.line,
                       "a field in quotes is not closed, or text follows it; inside quotes, write a quote twice, or "
                       "set the option `quote` to none");
}

base::Status CsvRecords::add(std::string_view text) {
  const auto is_trimmed = [this](char each) {
    return dialect_.trims && (each == ' ' || each == '\t') && each != dialect_.separator;
  };
  skip_lines(text);
  while (!text.empty() && status_) {
    const char letter = text.front();
    const bool ends_line = lines_.add(letter);
    const std::string_view piece(text.begin(), is_quote_or_line_end(letter)
                                                   ? text.begin() + 1
                                                   : std::find_if(text.begin(), text.end(), [](char each) {
                                                       return is_quote_or_line_end(each);
                                                     }));
    text.remove_prefix(piece.size());
    if (letter == '"') {
      parse(piece, is_quoted_ ? kStrict : CSV_REPALL_NL);
      is_quoted_ = is_quoted_ || (dialect_.quoting && !has_begun_);
    } else if (letter != '\n' || ends_line || is_quoted_) {  // the LF of CR LF ends no further record
      parse(piece, kStrict);
    }
    if (const auto last = std::find_if_not(piece.rbegin(), piece.rend(), is_trimmed); last != piece.rend())
      has_begun_ = *last != dialect_.separator && *last != '\r' && *last != '\n';
  }
  if (has_no_memory_) return out_of_memory(record_.line);
  if (status_ && size() > piece_size_max()) return too_long(record_.line, "a row", "a quote is not closed");
  return status_;
}

base::Status CsvRecords::end() {
  csv_set_opts(&parser_, kStrict | CSV_STRICT_FINI);
  if (csv_fini(&parser_, on_field, on_end, this) != 0)
    return wrong_line(record_.line, "the file ends inside a field in quotes: it is cut off, or a quote is not closed");
  return add("");
}

}  // namespace exec::transfer
