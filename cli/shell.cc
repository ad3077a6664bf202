// hiqlite shell: runs the stock sqlite3 as a process that is attached to the node (ARCHITECTURE 9).
// For another user, and while the node does not answer, it opens the node's file read-only.
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

#include "base/os/file_owner.h"
#include "base/text/percent.h"
#include "base/text/quoting.h"
#include "cli/command.h"
#include "cli/default_database.h"
#include "cli/host.h"
#include "cli/run/mapped_path.h"
#include "cli/run/reset.h"
#include "exec/connection.h"
#include "ext/preload/settings.h"

namespace cli {
namespace {

// An argument for a dot command of the shell, which handles backslashes in double quotes as C does.
std::string dot_quoted(const std::string& text) {
  std::string out = "\"";
  for (const char c : text) out += c == '"' || c == '\\' ? std::string("\\") + c : std::string(1, c);
  return out + "\"";
}

// Only the node's own user writes to its files. An error: the node does not know yet whether the database exists.
base::Result<bool> can_write(const node::Config& config, const std::string& name) {
  constexpr long kAnswerMs = 1000;
  const auto listed = asker(config, kAnswerMs)({.op = rpc::Op::kDatabase, .text = name});
  if (!listed && listed.error().code != base::Code::kNotFound) return false;  // the node does not answer
  const auto exists = find_database(config, name, vfs::Purpose::kUse, config.commit_timeout_ms).exists();
  if (exists) return *exists && base::is_own(config.data_dir);
  if (exists.error().code != base::Code::kDiverged || ::access((config.data_dir + "/db/" + name).c_str(), R_OK) != 0)
    return exists.error();
  std::fprintf(stderr, "warning: %s\n", exists.error().message.c_str());  // an operator may want to see what is left
  return false;
}

}  // namespace

// In a URI `?`, `#` and `%` have a special meaning.
std::string read_only_uri(const std::string& path) { return "file:" + base::encode_percent(path, "/") + "?mode=ro"; }

int run_shell(const Parsed& parsed) {
  if (parsed.has("db") && parsed.words.size() > 1)
    return usage_error(*parsed.command, "with --db the only argument is the SQL, in quotes");
  // No database name has a space, or begins with the dot of a dot command.
  const bool begins_with_name =
      !parsed.has("db") && !parsed.words.empty() &&
      (parsed.words.size() > 1 ||
       (parsed.words[0].find_first_of(" \t\n;") == std::string::npos && !parsed.words[0].starts_with('.')));
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const std::string name = begins_with_name ? parsed.words[0] : parsed.get("db", config->filename_db);
  if (!begins_with_name && !parsed.has("db")) warn_of_default_database(*config, databases_on_disk(*config));
  char* real = ::realpath(config->data_dir.c_str(), nullptr);
  if (real == nullptr)
    return report(
        base::make_error(base::Code::kNotFound, "data_dir \"" + config->data_dir + "\": " + std::strerror(errno)));
  const std::string data_dir = real;
  ::free(real);
  const std::string file = data_dir + "/db/" + name;
  wait_for_resets(data_dir);
  const auto is_writable = can_write(*config, name);
  if (!is_writable) return report(is_writable.error());
  if (::access(file.c_str(), R_OK) != 0)
    return report(base::make_error(base::Code::kNotFound,
                                   "database \"" + name + "\": " + file + ": " + std::strerror(errno) +
                                       "; create it with `hiqlite exec" + config_option(parsed) + " --db " +
                                       base::shell_word(name) + " --start \"CREATE TABLE ...\"`"));
  std::vector<std::string> words = {"sqlite3"};
  const auto type = [&words](const std::string& line) { words.insert(words.end(), {"-cmd", line}); };
  const std::string address = exec::quoted_text("unix:" + data_dir);
  const bool writes = *is_writable;
  type(".load " + dot_quoted(extension_path()));
  type(".output /dev/null");
  if (writes) {
    type(".bail on");  // if the node has just gone, the open would start another one
    type("SELECT hql_remote(" + address + ");");
    type(".open file:" + name + "?vfs=hiqlite&mode=rw");
    type("SELECT hql_consistency('local');");  // fails if the open did: sqlite3 would go on with a database in memory
  } else {
    ::unsetenv(HQL_RUN_SQL);  // below `hiqlite run`, a read-only connection could not call hql_remote()
    type("SELECT hql_remote(" + address + ", '{\"explain_writes\":true}');");
    type(".bail on");
  }
  for (const std::string& extension : config->extensions) type(".load " + dot_quoted(extension));
  if (config->foreign_keys) type("PRAGMA foreign_keys = ON;");
  type(".bail off");
  type(".output");
  words.push_back(writes ? ":memory:" : read_only_uri(file));
  if (parsed.words.size() > (begins_with_name ? 1U : 0U)) words.push_back(parsed.words.back());
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (auto& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  ::execvp("sqlite3", argv.data());
  return report(base::make_error(base::Code::kNotFound, std::string("cannot run sqlite3: ") + std::strerror(errno) +
                                                            "; install it (Debian: apt-get install sqlite3)"));
}

}  // namespace cli
