// See csv_dialect.h. Each separator gets a score from the first lines. If several dialects remain, each is tried on the
// whole file: a dialect fits if its syntax holds and every row is as wide as the header. DuckDB's sniffer has these two
// steps too, and then prefers more columns and quoting. Here the values decide a tie, and a warning reports it.
#include "exec/transfer/csv/csv_dialect.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr std::string_view kSeparators = ",;\t|";

// Where a file has quotes. A CSV writer doubles a quote in a text, and never leaves it bare.
struct QuoteHabits {
  void add(const CsvField& field, std::uint64_t line) {
    if (field.is_quoted && first_line == 0) first_line = line;
    if (field.text.find('"') != std::string_view::npos) (field.is_quoted ? has_doubled : has_bare) = true;
  }

  std::uint64_t first_line = 0;  // with a field in quotes
  bool has_doubled = false;      // "5"" disk"
  bool has_bare = false;         // 5" disk
};

// What reading the whole file in one dialect shows.
struct Trial {
  bool fits = false;
  bool is_clean = true;  // no text outside quotes has another separator
  std::uint64_t rows = 0;
  std::uint64_t joined_line = 0;  // of the first row with a line end inside quotes
  QuoteHabits quotes;
};

base::Result<Trial> try_dialect(const CsvFile& file, const CsvHead& head, const ImportOptions& options) {
  const CsvLine* const header = options.columns.empty() && !head.lines.empty() ? &head.lines[head.header] : nullptr;
  const std::vector<std::string>& names = header != nullptr ? header->fields : options.columns;
  const std::size_t width = named_width(names);
  Trial trial;
  const base::Status read = file.read(head.dialect, [&](const CsvRecord& record) -> base::Status {
    if ((header != nullptr && record.line <= header->number) || is_empty(record)) return {};
    if (!has_width(record, width, names.size())) return wrong_line(record.line, "the row does not fit the header");
    ++trial.rows;
    for (const CsvField& field : record.fields) {
      trial.quotes.add(field, record.line);
      if (field.is_quoted && trial.joined_line == 0 && field.text.find_first_of("\r\n") != std::string_view::npos)
        trial.joined_line = record.line;
      trial.is_clean =
          trial.is_clean &&
          (field.is_quoted || field.text.find_first_of(kSeparators) == std::string_view::npos || is_number(field.text));
    }
    return {};
  });
  if (!read && read.error().code != base::Code::kArgument && read.error().code != base::Code::kTooLarge)
    return read.error();
  trial.fits = read.has_value();
  return trial;
}

struct Candidate {
  CsvHead head;
  std::optional<Trial> trial;
  std::string warning;  // about the quoting
  std::uint64_t warning_line = 0;
};

// Whether the tabs of the header only align its names, each of which ends with the real separator.
bool has_aligning_tabs(const CsvHead& head) {
  if (head.dialect.separator != '\t' || head.lines.empty()) return false;
  const std::vector<std::string>& names = head.lines[head.header].fields;
  return std::all_of(names.begin(), names.end() - 1,
                     [](const std::string& name) {
                       return name.empty() || kSeparators.find(name.back()) != std::string_view::npos;
                     }) &&
         !names[0].empty();
}

// Whether a file has one column only because of its name, and another separator would split its rows.
bool may_have_other_separator(const CsvHead& head, const ImportOptions& options) {
  if (options.separator != 0 || head.dialect.separator != '\t' || head.score != 0 || head.lines.empty()) return false;
  const CsvLine& line = head.lines.back();
  return line.fields.size() == 1 && !line.quoted[0] && line.fields[0].find_first_of(kSeparators) != std::string::npos;
}

// Database shells write tabs or bars between fields, and no quoting.
bool may_lack_quoting(const CsvHead& head, const ImportOptions& options) {
  if (options.quoting || (head.dialect.separator != '\t' && head.dialect.separator != '|')) return false;
  if (!options.columns.empty() || head.lines.empty()) return true;
  const std::vector<bool>& quoted = head.lines[head.header].quoted;
  return std::find(quoted.begin(), quoted.end(), true) == quoted.end();
}

class DialectChooser {
 public:
  DialectChooser(const CsvFile& file, const Table& table, const ImportOptions& options)
      : file_(file), table_(table), options_(options) {}

  base::Result<CsvHead> choose(Warnings& warnings) const {
    std::vector<Candidate> candidates = by_score();
    HQL_ASSIGN(best, choose_separator(candidates, warnings));
    if (!best->trial && may_lack_quoting(best->head, options_)) {
      HQL_ASSIGN(has_quote, file_.contains('"'));
      if (has_quote) HQL_TRY(try_whole(*best));
    }
    warnings.add(best->warning, best->warning_line);
    if (options_.columns.empty() && may_have_other_separator(best->head, options_))
      warnings.add("no tab splits the lines, so they were read as one column; the option `separator` decides");
    if (options_.is_named_tsv && options_.separator == 0 && best->head.dialect.separator != '\t')
      warnings.add("the file is named .tsv, but was not split at tabs; the option `separator` decides");
    return std::move(best->head);
  }

 private:
  [[nodiscard]] CsvHead head_in(const CsvDialect& dialect) const {
    CsvHead head = read_head(file_, dialect);
    find_header(head, table_, options_);
    return head;
  }

  // The best first. If no separator has a score, the file has one column, and the usual separator stays first.
  [[nodiscard]] std::vector<Candidate> by_score() const {
    // Excel reads such a first line, so some programs write it.
    const std::string_view text = file_.head;
    const bool names_separator = text.starts_with("sep=") && text.find_first_of("\r\n") == 5 && text[4] != '"';
    const std::string_view separators = options_.separator != 0 ? std::string_view(&options_.separator, 1)
                                        : names_separator       ? text.substr(4, 1)
                                        : options_.is_named_tsv ? "\t,;|"
                                                                : kSeparators;
    std::vector<Candidate> candidates;
    for (const char separator : separators) {
      CsvHead head =
          head_in({separator, true, options_.skip.value_or(names_separator ? 1 : 0), options_.quoting.value_or(true)});
      if (head.score == 0 && !options_.columns.empty() && may_lack_quoting(head, options_))
        head.score = head_in({separator, true, head.dialect.skip, false}).score;  // its first row begins with a quote
      if (options_.is_named_tsv && separator != '\t' && table_.is_new() && head.header > 0 && separators.size() > 1 &&
          !is_evident_header(head, head.header))
        continue;
      const auto place = std::find_if(candidates.begin(), candidates.end(),
                                      [&head](const Candidate& each) { return each.head.score < head.score; });
      candidates.insert(place, Candidate{std::move(head)});
    }
    while (candidates.size() > 1 && candidates.back().head.score == 0) candidates.pop_back();
    return candidates;
  }

  base::Result<Candidate*> choose_separator(std::vector<Candidate>& candidates, Warnings& warnings) const {
    Candidate* const best = candidates.data();
    // The names of a table's columns decide alone. A header without a line end is refused later.
    const bool has_line_end = file_.head.find_first_of("\r\n") != std::string::npos;
    if (candidates.size() == 1 || (options_.columns.empty() && (!table_.is_new() || !has_line_end))) return best;
    std::vector<Candidate*> fitting;
    for (Candidate& each : candidates) {
      if (each.head.header > best->head.header) continue;  // would drop rows as titles
      if (!fitting.empty() && has_aligning_tabs(each.head)) continue;
      HQL_TRY(try_whole(each));
      if (!each.trial->fits || (!fitting.empty() && each.head.header > fitting[0]->head.header)) continue;
      if (!fitting.empty() && each.head.header < fitting[0]->head.header) fitting.clear();
      fitting.push_back(&each);
    }
    if (fitting.size() < 2) return fitting.empty() ? best : fitting[0];
    const auto name = [](const Candidate* each) { return name_of_separator(each->head.dialect.separator); };
    const std::string doubt = "both " + name(fitting[0]) + " and " + name(fitting[1]) +
                              " split all lines evenly; the option `separator` decides";
    const auto is_clean = [](const Candidate* each) { return each->trial->is_clean; };
    const auto is_tab = [](const Candidate* each) { return each->head.dialect.separator == '\t'; };
    const auto chosen = std::count_if(fitting.begin(), fitting.end(), is_clean) == 1
                            ? std::find_if(fitting.begin(), fitting.end(), is_clean)
                            : std::find_if(fitting.begin(), fitting.end(), is_tab);
    Candidate* const likeliest = chosen != fitting.end() ? *chosen : fitting[0];
    if (!is_tab(likeliest)) warnings.add(doubt);
    return likeliest;
  }

  // Sets the trial, and decides the quoting.
  base::Status try_whole(Candidate& candidate) const {
    HQL_ASSIGN(quoted, try_dialect(file_, candidate.head, options_));
    candidate.trial = quoted;
    const QuoteHabits& habits = quoted.quotes;
    if (!may_lack_quoting(candidate.head, options_) || (quoted.fits && habits.first_line == 0)) return {};
    if (habits.has_doubled && !habits.has_bare) return {};
    CsvDialect dialect = candidate.head.dialect;
    dialect.quoting = false;
    CsvHead head = head_in(dialect);
    HQL_ASSIGN(plain, try_dialect(file_, head, options_));
    if (!plain.fits) return {};
    if (!quoted.fits || (habits.has_bare && !habits.has_doubled)) {
      candidate = {std::move(head), plain, "quotes were kept as part of the text; the option `quote` decides"};
    } else if (quoted.rows == plain.rows) {
      candidate.warning_line = habits.first_line;
      candidate.warning =
          "quotes around fields were removed; if they are part of the text, set the option `quote` to none";
    } else {
      candidate.warning_line = quoted.joined_line;
      candidate.warning =
          "quotes joined several lines into one row; if they are part of the text, set the option `quote` to none, "
          "which gives " +
          std::to_string(plain.rows) + " rows";
    }
    return {};
  }

  const CsvFile& file_;
  const Table& table_;
  const ImportOptions& options_;
};

}  // namespace

base::Result<CsvHead> choose_dialect(const CsvFile& file, const Table& table, const ImportOptions& options,
                                     Warnings& warnings) {
  return DialectChooser(file, table, options).choose(warnings);
}

}  // namespace exec::transfer
