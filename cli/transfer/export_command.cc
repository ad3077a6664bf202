// export: a table, a query or a database into a file, or to standard output.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "base/file_names.h"
#include "base/os/named_file.h"
#include "base/os/posix_env.h"
#include "cli/transfer/session.h"
#include "exec/copy.h"
#include "exec/transfer/export.h"
#include "exec/transfer/supervised.h"

namespace cli {
namespace {

namespace transfer = exec::transfer;

base::Error failure_of(const std::string& path) {
  return base::make_error(errno == ENOSPC ? base::Code::kFull : base::Code::kIo,
                          (path == "-" ? "standard output" : path) + ": " + std::strerror(errno));
}

base::Status copy_pages(const Session& session, const std::string& path) {
  HQL_TRY(transfer::open_place(session.place, SQLITE_OPEN_READONLY,
                               session.supervisor));  // names a database that is missing
  const auto pages = exec::export_file(session.place.database, path, {});
  return pages ? base::ok() : session.supervisor.explain(pages.error());
}

base::Result<std::uint64_t> export_with(Session& session, const transfer::ExportOptions& options,
                                        const transfer::TakeText& take) {
  if (options.format != transfer::Format::kSqlite) {
    HQL_ASSIGN(db, transfer::open_place(session.place, SQLITE_OPEN_READONLY, session.supervisor));
    return transfer::export_text(std::move(db), options, session.supervisor, take);
  }
  HQL_TRY(copy_pages(session, session.spare_path));
  HQL_ASSIGN(file, base::posix_env().open(session.spare_path, base::OpenMode::kReadOnly));
  ::unlink(session.spare_path.c_str());  // SIGPIPE may end this process
  base::Bytes part(std::size_t{1} << 20);
  for (std::uint64_t at = 0;; at += part.size()) {
    HQL_ASSIGN(size, file->read(at, part));
    if (size == 0) return std::uint64_t{0};
    HQL_TRY(take(base::text_of(base::ByteView(part).first(size))));
  }
}

// `path`: "-", a pipe, or a new file.
base::Result<std::uint64_t> export_to(Session& session, const transfer::ExportOptions& options,
                                      const std::string& path) {
  const std::unique_ptr<FILE, int (*)(FILE*)> named(path == "-" ? nullptr : std::fopen(path.c_str(), "we"),
                                                    std::fclose);
  FILE* const out = path == "-" ? stdout : named.get();
  if (out == nullptr) return failure_of(path);
  if (::isatty(::fileno(out)) == 1) session.supervisor.progress = {};
  HQL_ASSIGN(rows, export_with(session, options, [&](std::string_view part) {
               return std::fwrite(part.data(), 1, part.size(), out) == part.size() ? base::ok() : failure_of(path);
             }));
  if (std::fflush(out) != 0 || (named && ::fsync(::fileno(out)) != 0 && errno != EINVAL)) return failure_of(path);
  return rows;
}

bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

// A database of any node, or the state of this one. A user's files may share the data directory.
bool belongs_to_node(const std::string& file, const std::string& data_dir) {
  constexpr std::array kState = {"log",       "kv",
                                 "changes",   "id",
                                 "meta",      "lock",
                                 "listed",    "scrub.position",
                                 "paths",     "server",
                                 "users",     "writers",
                                 "node.json", "server.protection",
                                 "audit.log"};
  std::error_code unknown;
  const std::filesystem::path real =
      std::filesystem::weakly_canonical(std::filesystem::absolute(file, unknown), unknown);
  const std::string database(base::without_suffix(file, {"-wal", "-shm", "-journal", ".sums"}));
  if (real.parent_path().filename() == "db" && is_there(database + ".sums")) return true;
  return is_there(file) && std::any_of(kState.begin(), kState.end(), [&](const char* name) {
           const std::string own = data_dir + "/" + name;
           return std::filesystem::equivalent(real, own, unknown) ||
                  std::filesystem::equivalent(real.parent_path(), own, unknown);
         });
}

base::Status refuse_live_file(const std::string& path, transfer::Format format, const std::string& data_dir) {
  const std::string file = base::follow_links(path);
  const std::string name = file == path ? path : path + " (a link to " + file + ")";
  if (belongs_to_node(file, data_dir))
    return base::make_error(base::Code::kExists, name + " is a file of a node; take another name");
  if ((format == transfer::Format::kSqlite || is_there(file)) &&
      (is_there(file + "-wal") || is_there(file + "-journal")))
    return base::make_error(base::Code::kExists,
                            name + " has a -wal or -journal file, which would damage the export; take another name");
  return {};
}

// Only a whole file gets the name.
base::Result<std::uint64_t> export_to_file(Session& session, const transfer::ExportOptions& options,
                                           const std::string& path) {
  HQL_TRY(refuse_live_file(path, options.format, session.config.data_dir));
  base::Result<std::uint64_t> rows = std::uint64_t{0};
  HQL_TRY(base::replace_file(path, [&](const std::string& temporary) -> base::Status {
    if (options.format == transfer::Format::kSqlite) {
      session.supervisor.progress("exporting", 0, 0);
      return copy_pages(session, temporary);
    }
    rows = export_to(session, options, temporary);
    return rows ? base::ok() : rows.error();
  }));
  return rows;
}

}  // namespace

int run_export(const Parsed& parsed) {
  const std::string path = parsed.get("output", "-");
  transfer::Named named = parsed.options;
  if (transfer::is_tsv_path(path)) named.emplace("format", "tsv");
  if (const auto format = transfer::format_of_path(path)) named.emplace("format", transfer::name_of(*format));
  if (path.ends_with(".gz")) {
    const std::string why = path + ": an export is not compressed; leave out -o, and pipe it through gzip";
    if (!parsed.has("format")) return usage_error(*parsed.command, why);
    std::fprintf(stderr, "warning: %s\n", why.c_str());
  }
  if (named.count("format") == 0 && path.find('.', path.rfind('/') + 1) != std::string::npos)
    return usage_error(*parsed.command,
                       path + " does not end in .csv, .tsv, .json, .jsonl, .sql, .sqlite or .db; add --format");
  if (!parsed.has("table") && !parsed.has("query")) named.emplace("format", "sql");
  const auto options = transfer::export_options(named, {parsed.get("query"), {}});
  if (!options) return usage_error(*parsed.command, options.error().message);
  if (options->format == transfer::Format::kSqlite && path == "-" && ::isatty(STDOUT_FILENO) == 1)
    return usage_error(*parsed.command, "a SQLite file is not for the terminal; add -o FILE");
  struct stat info {};
  const bool exists = path != "-" && ::stat(path.c_str(), &info) == 0;
  if (exists && S_ISREG(info.st_mode) && !parsed.has("force"))
    return report(base::make_error(base::Code::kExists, path + " exists; add --force to overwrite it"));
  return run_session(parsed, [&](Session& session) -> base::Result<std::string> {
    // /dev/stdout may be a deleted file, which has no name to replace.
    const bool is_file = path != "-" && (!exists || (S_ISREG(info.st_mode) && info.st_nlink > 0));
    HQL_ASSIGN(rows, is_file ? export_to_file(session, *options, path) : export_to(session, *options, path));
    const std::string what =
        transfer::has_rows(options->format) ? std::to_string(rows) + (rows == 1 ? " row of " : " rows of ") : "";
    session.clear_progress();
    if (is_file)
      std::printf("exported %s%s to %s (format %s)\n", what.c_str(), session.place.database.c_str(), path.c_str(),
                  transfer::name_of(options->format));
    return std::string();
  });
}

}  // namespace cli
