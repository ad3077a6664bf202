// See csv_dialect.h. Each separator gets a score from the first lines. If several dialects remain, each is tried on the
// whole file: a dialect fits if its syntax holds and every row is as wide as the header. DuckDB's sniffer has these two
// steps too, and then prefers more columns and quoting. Here a tie needs evidence in the values, or an option.
#include "exec/transfer/csv/csv_dialect.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr std::string_view kSeparators = ",;\t|";

// Whether quotes stand where a CSV writer puts them. A writer treats the texts of a column alike: it quotes all, none,
// or those with a space or a letter outside ASCII.
class QuoteHabits {
 public:
  void add(const CsvField& field, std::size_t place, std::uint64_t line) {
    const std::string_view text = field.text;
    if (field.is_quoted && first_line == 0) first_line = line;
    if (text.find('"') != std::string_view::npos) (field.is_quoted ? has_doubled : has_bare) = true;
    if (!begins_with_letter(text) || text.ends_with(' ') || text.find_first_of(",;|") != std::string_view::npos) return;
    if (place >= counts_.size()) counts_.resize(place + 1);
    const bool is_word = std::none_of(
        text.begin(), text.end(), [](unsigned char letter) { return letter <= ' ' || letter == '\'' || letter > '~'; });
    Count& count = counts_[place][is_word ? 0 : 1];
    ++(field.is_quoted ? count.quoted : count.plain);
  }

  [[nodiscard]] bool are_regular() const {
    for (const auto& column : counts_)
      for (const Count& count : column)
        if (count.quoted == 1 || (count.quoted > 0 && count.plain > 0)) return false;
    return true;
  }

  std::uint64_t first_line = 0;  // with a field in quotes
  bool has_doubled = false;      // "5"" disk"
  bool has_bare = false;         // 5" disk

 private:
  struct Count {
    std::uint64_t quoted = 0;
    std::uint64_t plain = 0;
  };
  std::vector<std::array<Count, 2>> counts_;  // by field: of words, and of other texts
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
    for (std::size_t i = 0; i < record.fields.size(); ++i) {
      const CsvField& field = record.fields[i];
      trial.quotes.add(field, i, record.line);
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
  base::Status quoting;  // an error: the file fits with and without quoting
  const char* warning = "";
};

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
    HQL_TRY(best->quoting);
    warnings.add(best->warning);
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
      if (options_.is_named_tsv && separator != '\t' && table_.is_new() && head.header > 0 && separators.size() > 1)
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
    if (chosen == fitting.end()) return base::make_error(base::Code::kArgument, doubt);
    if (!is_tab(*chosen)) warnings.add(doubt);
    return *chosen;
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
      candidate = {
          std::move(head), std::move(plain), {}, "quotes were kept as part of the text; the option `quote` decides"};
    } else if (quoted.rows == plain.rows && habits.are_regular()) {
      candidate.warning =
          "quotes around fields were removed; if they are part of the text, set the option `quote` to none";
    } else {
      candidate.quoting = wrong_line(
          quoted.joined_line != 0 ? quoted.joined_line : habits.first_line,
          "the quotes may enclose a field, or be part of its text; set the option `quote` to double or none");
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
