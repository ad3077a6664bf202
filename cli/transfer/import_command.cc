// import: a file into a database.
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <memory>
#include <vector>

#include "base/os/file_writers.h"
#include "base/os/named_file.h"
#include "base/text/ascii.h"
#include "cli/run/file_users.h"
#include "cli/transfer/session.h"
#include "exec/copy.h"
#include "exec/transfer/import.h"
#include "exec/transfer/row_memory.h"
#include "exec/transfer/text_file.h"
#include "pages/tx.h"
#include "server/http/copy_file.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

namespace transfer = exec::transfer;

constexpr off_t kLarge = off_t{32} << 20;

std::string without_gz(const std::string& path) {
  return base::lower_case(path).ends_with(".gz") ? path.substr(0, path.rfind('.')) : path;
}

// "data/Products.CSV" -> "Products". "": the name says that it has no rows.
std::string table_of(const std::string& path) {
  const auto format = transfer::format_of_path(path);
  const std::string name = path.substr(path.rfind('/') + 1);
  return format && !transfer::has_rows(*format) ? "" : name.substr(0, name.rfind('.'));
}

base::Status copy_pipe(const std::string& path, const std::string& to, const Session& session) {
  const std::unique_ptr<FILE, int (*)(FILE*)> named(path == "-" ? nullptr : std::fopen(path.c_str(), "re"),
                                                    std::fclose);
  FILE* const from = path == "-" ? stdin : named.get();
  transfer::TextFile file(to, session.config.data_dir);
  std::string part(std::size_t{1} << 20, '\0');
  while (from != nullptr && std::feof(from) == 0 && std::ferror(from) == 0) {
    HQL_TRY(file.add({part.data(), std::fread(part.data(), 1, part.size(), from)}));
    session.supervisor.progress("reading the input", 0, 0);
  }
  return from != nullptr && std::ferror(from) == 0
             ? base::ok()
             : base::make_error(base::Code::kIo, path + ": " + std::strerror(errno));
}

// With `- < app.db` the newest commits may be in a -wal. Then the result is the path of that file, else `given`.
std::string source_of(const std::string& given) {
  const std::string real = base::follow_links("/proc/self/fd/0");
  const bool has_wal = ::access(real.c_str(), R_OK) == 0 && ::access((real + "-wal").c_str(), R_OK) == 0;
  return given == "-" && has_wal ? real : given;
}

base::Error is_named_like(const std::string& name, const std::string& target) {
  return base::make_error(base::Code::kArgument, "the file is named like the database " + name +
                                                     ", but would replace " + target + "; add --db " + name +
                                                     ", or --db " + target);
}

// `import --replace saved/shop.db` is probably meant for shop.db, and so are shop.db.gz and shop.db.bak.
base::Status refuse_other_database(const std::string& path, const node::Config& config) {
  const auto timeout_ms = static_cast<std::uint32_t>(config.commit_timeout_ms);
  const rpc::AskNode ask = patient_asker(config.data_dir, timeout_ms);
  const std::string file = path == "-" || path == "/dev/stdin" ? base::follow_links("/proc/self/fd/0") : path;
  for (std::string name = file.substr(file.rfind('/') + 1); name != config.filename_db; name.erase(name.rfind('.'))) {
    if (pages::valid_database_name(name)) {
      HQL_ASSIGN(exists, rpc::find_database(ask, name, vfs::Purpose::kImport, timeout_ms).exists());
      if (exists) return is_named_like(name, config.filename_db);
    }
    if (name.find('.') == std::string::npos) break;
  }
  return {};
}

std::string counted(std::uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

std::string understood(const transfer::Report& done) {
  std::string text = std::string("format ") + transfer::name_of(done.format);
  if (!done.encoding.empty()) text += ", encoding " + done.encoding;
  if (done.separator != 0) text += ", separator " + transfer::name_of_separator(done.separator);
  if (!done.quoting) text += ", no quoting";
  if (done.decimal == ',') text += ", decimal comma";
  if (done.header_line > 1) text += ", header in line " + std::to_string(done.header_line);
  return text;
}

std::string sample_of(const transfer::Report& done) {
  std::string text;
  for (const exec::Column& column : done.columns)
    text.append(text.empty() ? "\n" : " | ")
        .append(column.name)
        .append(column.type.empty() ? "" : " ")
        .append(column.type);
  for (const auto& row : done.sample.value_or(std::vector<std::vector<transfer::Shown>>())) {
    for (const transfer::Shown& value : row) {
      const std::string_view type = value.type;
      text += &value == row.data() ? "\n" : " | ";
      text += type == "text"      ? transfer::cited(value.text)
              : type == "blob"    ? "x'" + value.text + "'"
              : type == "null"    ? "NULL"
              : type == "default" ? "DEFAULT"
                                  : value.text;
    }
  }
  return text;
}

std::string summary_of(const transfer::Report& done, const transfer::Import& import) {
  const bool previews = import.options.preview != transfer::Preview::kNo;
  std::string text = previews ? "would import " : "imported ";
  if (transfer::has_rows(done.format))
    text += counted(done.rows.value_or(0), "row") + " into the " + (done.created ? "new " : "") + "table " +
            done.table + " of ";
  else
    text += (done.statements                ? counted(*done.statements, "statement")
             : import.options.table.empty() ? "the file"
                                            : "the table " + import.options.table) +
            " into ";
  text += import.place.database + " (" + understood(done) + ")";
  if (previews || done.created) text += sample_of(done);
  for (const std::string& conversion : done.conversions.texts()) text.append("\nconverted: ").append(conversion);
  return text;
}

}  // namespace

int run_import(const Parsed& parsed) {
  if (parsed.words.empty()) return usage_error(*parsed.command, "the file is required; - is standard input");
  const auto options = transfer::import_options(parsed.options);
  if (!options) return usage_error(*parsed.command, options.error().message);
  const std::string path = source_of(parsed.words[0]);
  struct stat info {};
  if (path != "-" && (::stat(path.c_str(), &info) != 0 || ::access(path.c_str(), R_OK) != 0))
    return report(base::make_error(base::Code::kNotFound, path + ": " + std::strerror(errno)));
  if (S_ISDIR(info.st_mode))
    return usage_error(*parsed.command, path + " is a folder; name a file, or use `hiqlite migrate`");
  if (vfs::look_at(path) == vfs::AtPath::kPlaceholder && vfs::read_placeholder(base::follow_links(path)))
    return report(base::make_error(base::Code::kArgument,
                                   path + " is a placeholder of `hiqlite run`, or a copy of one, and has no data; "
                                          "import a file of `hiqlite export`, or restore a backup"));
  const bool is_own_descriptor = parsed.words[0] == "-" || path == "/dev/stdin" || path.starts_with("/dev/fd/");
  const bool is_in_use = is_own_descriptor ? base::has_other_writer(path == "-" ? "/dev/stdin" : path)
                                           : S_ISREG(info.st_mode) && users_of_file(path) == FileUsers::kSome;
  return run_session(parsed, [&](Session& session) -> base::Result<std::string> {
    // A file is read more than once, so a pipe goes to the disk first.
    const http::CopyFile piped(session.config.data_dir);
    const http::CopyFile unpacked(session.config.data_dir);
    const bool is_file = S_ISREG(info.st_mode) && info.st_nlink > 0;  // /dev/stdin may be a deleted file
    session.is_large = info.st_size > kLarge;
    if (!is_file) HQL_TRY(copy_pipe(path, piped.path(), session));
    transfer::Import import{session.place,           is_file ? base::follow_links(path) : piped.path(),
                            session.spare_path,      unpacked.path(),
                            session.config.data_dir, *options};
    import.options.foreign_keys = session.config.foreign_keys || parsed.has("foreign-keys");
    import.is_streamed = !is_file;
    import.default_table = is_file ? table_of(without_gz(path)) : "";
    import.options.is_named_tsv = transfer::is_tsv_path(without_gz(path));
    import.replace_advice = "--replace to put the file in their place, or name another database with --db";
    const auto allow = [&](transfer::Format format) {
      return format == transfer::Format::kSqlite ? refuse_other_database(path, session.config) : base::ok();
    };
    if (options->replace && !parsed.has("db")) import.allow = allow;
    // A statement can take many times its length. Under a cgroup's limit no allocation fails: the kernel kills the process.
    session.supervisor.hold = [](std::size_t bytes) {
      sqlite3_hard_heap_limit64(transfer::memory_for_rows() - static_cast<std::int64_t>(bytes));
      return base::ok();
    };
    auto done = transfer::run_import(import, session.supervisor);
    if (!done)
      return base::Error{done.error().code, (path == "-" ? "standard input" : path) + ": " + done.error().message,
                         done.error().sqlite_code};
    if (is_in_use && done->format == transfer::Format::kSqlite)
      done->warnings.add((path == "-" ? "standard input" : path) + exec::kIsInUse);
    if (!is_file && done->statements == 0U)
      done->warnings.add("the input has no statement; check the program that writes it");
    session.clear_progress();
    if (!parsed.has("quiet"))
      std::printf("%s\n", (parsed.has("json") ? transfer::json_of(*done) : summary_of(*done, import)).c_str());
    std::string warnings;
    for (const std::string& warning : done->warnings.texts()) warnings.append("warning: ").append(warning).append("\n");
    return parsed.has("json") && !parsed.has("quiet") ? "" : warnings;
  });
}

}  // namespace cli
