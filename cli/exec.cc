// exec: an SQL statement or a script, run by the cluster. The rows arrive as JSON (exec/request.h)
// and are printed while it is parsed, so a large result is not copied.
#include <poll.h>
#include <strings.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/base64.h"
#include "base/text/blob_literal.h"
#include "base/text/json_scan.h"
#include "base/text/quoting.h"
#include "base/text/repeated_keys.h"
#include "cli/command.h"
#include "cli/default_database.h"
#include "cli/host.h"
#include "cli/run/mapped_path.h"
#include "cli/run/node_keeper.h"
#include "cli/run/reset.h"
#include "client/client.h"
#include "exec/connection.h"
#include "exec/request.h"
#include "exec/sandbox/script_line.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/vacuum.h"
#include "node/forward/execution.h"
#include "server/start/protection.h"
#include "vfs/process/launcher_fence.h"

namespace cli {
namespace {

std::string text_of(double value) {
  char text[64];
  return sqlite3_snprintf(sizeof text, text, "%!.15g", value);
}

// The text of an SQL literal in single quotes, or nothing if the word is not one.
std::optional<exec::Value> quoted_text_of(const std::string& word) {
  if (word.size() < 2 || word.front() != '\'' || word.back() != '\'') return std::nullopt;
  std::string text;
  for (std::size_t at = 1; at + 1 < word.size(); ++at) {
    text += word[at];
    if (word[at] != '\'') continue;
    if (++at + 1 >= word.size() || word[at] != '\'') return std::nullopt;
  }
  return exec::Value(std::move(text));
}

// A word of the command line as a parameter. An SQL literal becomes its value; everything else stays text.
// A word is a number only if SQLite would print that number in the same way. So 007, 1.10 and 12e4 stay texts: a text
// column gets what was typed, and a numeric column converts them.
exec::Value parameter_of(const std::string& word) {
  if (::strcasecmp(word.c_str(), "null") == 0) return std::monostate{};
  if (exec::Blob blob; base::decode_blob_literal(word, blob.bytes)) return blob;
  if (auto text = quoted_text_of(word)) return *std::move(text);
  const std::int64_t integer = std::strtoll(word.c_str(), nullptr, 10);
  if (std::to_string(integer) == word) return integer;
  const double real = std::strtod(word.c_str(), nullptr);
  if (std::isfinite(real) && text_of(real) == word) return real;
  return word;
}

// Such a statement is sent as kExecute (exec/request.h). Its
// outcome is then known even if the leader that ran it has gone.
bool returns_no_rows(const std::string& sql) {
  const exec::Verb verb = exec::verb_of(sql);
  return verb >= exec::Verb::kChangeRows && verb <= exec::Verb::kDrop &&
         ::strcasestr(sql.c_str(), "returning") == nullptr;
}

// Prints the rows of each statement as the sqlite3 shell does in its modes list and csv. Input: the answer to a
// kTransaction, [{"rows_changed":N, ..., "rows":[{column: value, ...}, ...]}].
class RowPrinter final : public base::JsonHandler {
 public:
  RowPrinter(bool csv, bool header) : csv_(csv), wants_header_(header) {}
  [[nodiscard]] bool has_rows() const { return has_rows_; }  // also true when there were no rows to print

  bool null() override { return cell("", true); }
  bool boolean(bool value) override { return cell(value ? "1" : "0"); }
  bool number_integer(std::int64_t value) override { return cell(std::to_string(value)); }
  bool number_unsigned(std::uint64_t value) override { return cell(std::to_string(value)); }
  bool number_float(double value) override { return cell(cli::text_of(value)); }
  bool string(std::string& value) override { return cell(depth_ == kBlob ? bytes_of(value) : value); }
  bool start_object() override {
    ++depth_;
    return true;
  }
  bool end_object() override {
    if (depth_-- == kRow) end_row();
    return true;
  }
  bool start_array() override {
    if (++depth_ != kRows) return true;
    has_rows_ = true;
    header_ = wants_header_;
    return true;
  }
  bool end_array() override {
    --depth_;
    return true;
  }
  bool key(std::string& name) override {
    if (depth_ == kRow && header_) append(names_, name, false);
    return true;
  }

 private:
  enum Depth : int { kRows = 3, kRow = 4, kBlob = 5 };

  // {"$blob":"base64"}
  static std::string bytes_of(const std::string& base64) {
    base::Bytes bytes;
    base::decode_base64(base64, bytes);
    return std::string(base::text_of(bytes));
  }

  // In csv mode SQLite's shell quotes every text that has other characters than plain letters, digits and signs.
  void append(std::string& line, const std::string& text, bool null) const {
    const auto plain = [](char c) { return c > ' ' && c < 0x7f && c != '"' && c != '\'' && c != ','; };
    const bool is_bare = !csv_ || null || (!text.empty() && std::all_of(text.begin(), text.end(), plain));
    is_bare ? line.append(text) : line.append(exec::quoted_name(text));  // CSV quotes as SQL does
    line += csv_ ? ',' : '|';
  }

  bool cell(const std::string& text, bool null = false) {
    if (depth_ >= kRow) append(line_, text, null);
    return true;
  }

  // Replaces the last separator by the end of the line.
  static void print(std::string& line) {
    line.back() = '\n';
    std::fwrite(line.data(), 1, line.size(), stdout);
    line.clear();
  }

  void end_row() {
    if (header_) print(names_);
    header_ = false;
    print(line_);
  }

  const bool csv_;
  const bool wants_header_;
  bool header_ = false;  // the header of this statement is not printed yet
  bool has_rows_ = false;
  int depth_ = 0;
  std::string names_;
  std::string line_;
};

// Prints the rows, or how many rows were changed when there are none to show.
int print(const Parsed& parsed, std::string json, std::int64_t changed = 0) {
  if (parsed.has("json")) {
    std::printf("%s\n", base::number_repeated_keys(std::move(json), base::PlainKey::kLast).c_str());
    return kOk;
  }
  RowPrinter printer(parsed.has("csv"), parsed.has("header"));
  if (!json.empty() && !base::scan_json(json, "rows", printer))
    return report(base::make_error(base::Code::kProtocol, "the rows in the node's answer are no JSON"));
  if (!printer.has_rows()) std::printf("%lld\n", static_cast<long long>(changed));
  return kOk;
}

base::Result<exec::Answer> forward(const node::Config& config, const std::string& database, exec::Request request,
                                   long timeout_ms) {
  const rpc::Call execute =
      client::SocketClient(config.data_dir).execute_call(database, request, static_cast<std::uint32_t>(timeout_ms));
  HQL_ASSIGN(reply, asker(config, timeout_ms)(execute));
  return rpc::answer_in(reply, request);
}

// This process attaches to the node, as `hiqlite shell` does.
base::Result<exec::Answer> vacuum(const node::Config& config, const std::string& database, long timeout_ms) {
  HQL_TRY(forward(config, database, exec::vacuum_probe(), timeout_ms));
  HQL_ASSIGN(host, open_host());
  HQL_TRY(ask_sql(host.get(), "SELECT hql_remote('unix:' || ?1)", config.data_dir));
  HQL_ASSIGN(db, exec::open_connection(exec::uri_of(database, {}) + "&timeout_ms=" + std::to_string(timeout_ms),
                                       SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI));
  if (sqlite3_exec(db.get(), "VACUUM", nullptr, nullptr, nullptr) != SQLITE_OK) return base::sqlite_error(db.get());
  return exec::Answer{.json = "[]"};
}

base::Result<std::string> read_script(const Parsed& parsed) {
  std::string script;
  std::vector<char> part(std::size_t{64} << 10);
  while (std::feof(stdin) == 0) {
    script.append(part.data(), std::fread(part.data(), 1, part.size(), stdin));
    if (std::ferror(stdin) != 0)
      return base::make_error(base::Code::kIo, std::string("standard input: ") + std::strerror(errno));
    if (script.size() > node::kRequestBytesMax)
      return base::make_error(base::Code::kTooLarge,
                              "the script has more than " + std::to_string(node::kRequestBytesMax >> 20) +
                                  " MiB; `hiqlite import" + config_option(parsed) +
                                  (parsed.has("db") ? " --db " + base::shell_word(parsed.get("db")) : "") +
                                  " --format sql -` takes any size");
  }
  return script;
}

bool has_several_statements(std::string_view sql) {
  const std::size_t size = exec::statement_size(sql);
  return size != std::string_view::npos && !exec::is_blank(sql.substr(size));
}

exec::RequestKind request_kind_of(const Parsed& parsed, const std::string& sql) {
  if (has_several_statements(sql))
    return exec::without_dump_pragma(sql).size() != sql.size() ? exec::RequestKind::kDump : exec::RequestKind::kBatch;
  if (parsed.has("json")) return exec::RequestKind::kReturning;
  return returns_no_rows(sql) ? exec::RequestKind::kExecute : exec::RequestKind::kTransaction;
}

// --start. Returns when a node answers; the one that `keeper` has started must also have a quorum.
base::Status start_node(NodeKeeper& keeper, const node::Config& config, long timeout_ms) {
  constexpr int kStartPollMs = 10;
  server::declare_starter(server::Starter::kCommand);
  if (::access((config.data_dir + "/id").c_str(), F_OK) != 0 && errno == ENOENT)
    return base::make_error(base::Code::kNotFound,
                            "data_dir \"" + config.data_dir +
                                "\" has no node, and --start creates none; name the node with -c or --data-dir");
  for (const base::Micros end = base::now() + timeout_ms * base::kMillisecond;; ::poll(nullptr, 0, kStartPollMs)) {
    HQL_TRY(keeper.tick());
    if (int status = 0; keeper.pid() != 0 && ::waitpid(keeper.pid(), &status, WNOHANG) > 0 && keeper.ended(status))
      return base::make_error(base::Code::kNotStarted, "the node of " + config.data_dir + " has not started");
    const auto answer = rpc::brief_status(asker(config, timeout_ms));
    if (answer) break;
    if (answer.error().code != base::Code::kNotStarted || base::now() >= end) return answer.error();
  }
  HQL_TRY(keeper.answered());
  if (keeper.pid() == 0) return {};
  HQL_TRY(
      asker(config, timeout_ms)({.op = rpc::Op::kWaitHealthy, .timeout_ms = static_cast<std::uint32_t>(timeout_ms)}));
  return {};
}

}  // namespace

int run_exec(const Parsed& parsed) {
  constexpr const char* kMissing = "one SQL statement is required, or a script on standard input";
  if (parsed.words.empty() && ::isatty(STDIN_FILENO) == 1) return usage_error(*parsed.command, kMissing);
  if (parsed.has("json") && (parsed.has("csv") || parsed.has("header")))
    return usage_error(*parsed.command, "--json goes without --csv and --header");
  const bool is_script = parsed.words.empty() || parsed.words[0] == "-";
  auto sql = is_script ? read_script(parsed) : base::Result<std::string>(parsed.words[0]);
  if (!sql) return report(sql.error());
  if (is_script && exec::is_blank(*sql)) return usage_error(*parsed.command, kMissing);
  if (!is_script && has_several_statements(*sql))
    return report(base::make_error(base::Code::kArgument,
                                   "one statement expected, more follow; send a script to standard input"));
  use_sqlite();
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const long timeout = parsed.number("timeout", config->commit_timeout_ms, 1, kTimeoutMsMax);
  std::optional<NodeKeeper> keeper;  // stops the node that it has started
  if (parsed.has("start"))
    if (const auto started = start_node(keeper.emplace(parsed, config->data_dir), *config, timeout); !started)
      return report(started.error());
  wait_for_resets(config->data_dir);
  exec::Request request;
  request.kind = request_kind_of(parsed, *sql);
  request.foreign_keys = config->foreign_keys ? 1 : 0;
  if (const auto fence = vfs::launcher_fence(config->data_dir)) request.fences = {{fence->lock, fence->token}};
  request.statements.push_back({std::move(*sql), {}});
  for (std::size_t i = 1; i < parsed.words.size(); ++i)
    request.statements[0].params.push_back(parameter_of(parsed.words[i]));
  const std::string database = parsed.get("db", config->filename_db);
  if (const DatabaseNames others = parsed.has("db") ? DatabaseNames() : other_databases(*config);
      !others.empty() && uses_own_database(request.statements[0], others))
    warn_of_default_database(*config, others);
  // Of several statements, the code that runs them names the line.
  const std::string& text = request.statements[0].sql;
  const auto fail = [&](const base::Error& error) {
    const bool lacks_line = is_script && error.code == base::Code::kSql && !has_several_statements(text);
    return report(lacks_line ? exec::with_script_line(error, text, text) : error);
  };
  auto here = exec_here(*config, database, request, parsed.has("timeout") ? std::optional(timeout) : std::nullopt);
  if (!here) return fail(here.error());
  if (*here) return print(parsed, std::move(**here));
  auto answer =
      exec::is_vacuum(request) ? vacuum(*config, database, timeout) : forward(*config, database, request, timeout);
  if (!answer) return fail(answer.error());
  return print(parsed, std::move(answer->json), answer->rows_changed);
}

}  // namespace cli
