// See report.h.
#include "exec/transfer/report.h"

#include <algorithm>
#include <utility>

#include "base/error_facts.h"
#include "base/text/hex.h"
#include "base/text/json_writer.h"

namespace exec::transfer {
namespace {

void write_sample(base::JsonWriter& out, const std::vector<std::vector<Shown>>& sample) {
  out.key("sample").begin_array();
  for (const std::vector<Shown>& row : sample) {
    out.begin_array();
    for (const Shown& value : row)
      out.begin_object().key("type").text(value.type).key("text").text(value.text).end_object();
    out.end_array();
  }
  out.end_array();
}

}  // namespace

Shown shown(const Cell& cell) {
  constexpr std::size_t kShownMax = 200;
  base::RealDigits digits{};
  switch (cell.type) {
    case SQLITE_INTEGER:
      return {"integer", std::to_string(cell.integer)};
    case SQLITE_FLOAT:
      return {"real", std::string(base::json_real(cell.real, digits))};
    case SQLITE_TEXT:
      return {"text", std::string(base::whole_characters(cell.text, kShownMax))};
    case SQLITE_BLOB:
      return {"blob", base::hex(base::view_of(cell.text.substr(0, kShownMax / 2)))};
    default:
      return {"null", ""};
  }
}

void Warnings::add(std::string_view text, std::uint64_t line) {
  constexpr std::size_t kCountMax = 50;
  if (text.empty()) return;
  if (all_.size() >= kCountMax) text = "there are more warnings";
  const auto known = std::find_if(all_.begin(), all_.end(), [text](const Warning& each) { return each.text == text; });
  if (known != all_.end())
    ++known->more;
  else
    all_.push_back({std::string(text), line});
}

std::vector<std::string> Warnings::texts() const {
  std::vector<std::string> texts;
  texts.reserve(all_.size());
  for (const Warning& each : all_) texts.push_back(with_lines(each.text, each.first_line, each.more));
  return texts;
}

std::string json_of(const Report& report) {
  if (!report.repeated.empty()) return report.repeated;
  base::JsonText out;
  out.begin_object().key("format").text(name_of(report.format));
  if (!report.encoding.empty()) out.key("encoding").text(report.encoding);
  if (report.separator != 0) out.key("separator").text({&report.separator, 1});
  if (report.separator != 0) out.key("quote").text(report.quoting ? "double" : "none");
  if (report.decimal != 0) out.key("decimal").text({&report.decimal, 1});
  if (report.header_line != 0) out.key("header_line").number(report.header_line);
  if (has_rows(report.format)) {
    out.key("table").text(report.table).key("created").boolean(report.created).key("columns").begin_array();
    for (const Column& column : report.columns)
      out.begin_object().key("name").text(column.name).key("type").text(column.type).end_object();
    out.end_array().key("conversions").begin_array();
    for (const std::string& conversion : report.conversions.texts()) out.text(conversion);
    out.end_array();
  }
  if (report.rows) out.key("rows").number(*report.rows);
  if (report.statements) out.key("statements").number(*report.statements);
  if (report.sample) write_sample(out, *report.sample);
  out.key("warnings").begin_array();
  for (const std::string& warning : report.warnings.texts()) out.text(warning);
  out.end_array().end_object();
  return out.take();
}

base::Error wrong_line(std::uint64_t line, const std::string& what) {
  return at_line(line, base::make_error(base::Code::kArgument, what));
}

base::Error at_line(std::uint64_t line, base::Error error) {
  error.message.insert(0, "line " + std::to_string(line) + ": ");
  base::ErrorFacts facts = base::facts_of(error);
  facts.line = line;
  return base::with_facts(std::move(error), std::move(facts));
}

std::string with_lines(const std::string& text, std::uint64_t first_line, std::uint64_t more) {
  if (first_line == 0) return text;
  return "line " + std::to_string(first_line) + (more != 0 ? ", and " + std::to_string(more) + " more: " : ": ") + text;
}

std::string cited(std::string_view text) {
  constexpr std::size_t kCitedMax = 60;
  std::string beginning(base::whole_characters(text, kCitedMax));
  std::replace_if(
      beginning.begin(), beginning.end(), [](unsigned char letter) { return letter < ' '; }, ' ');
  return "\"" + beginning + (beginning.size() < text.size() ? "...\"" : "\"");
}

}  // namespace exec::transfer
