// See import.h.
//   a SQLite file       is checked, and its pages are copied (exec/copy.h); chosen tables of it become a dump first
//   SQL, CSV, JSON      BEGIN IMMEDIATE, the text part by part, COMMIT
#include "exec/transfer/import.h"

#include <array>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "base/os/spare_room.h"
#include "exec/copy.h"
#include "exec/migrations/up_part.h"
#include "exec/request.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/transfer/file_format.h"
#include "exec/transfer/gunzip.h"
#include "exec/transfer/row_import.h"
#include "exec/transfer/row_memory.h"
#include "exec/transfer/sql/dump.h"
#include "exec/transfer/sql/script_import.h"
#include "exec/transfer/text_file.h"
#include "vfs/activity/served_statement.h"

namespace exec::transfer {
namespace {

// Newer sqlite3 shells, such as 3.46, write a comment before a dump that has virtual tables.
bool is_dump(std::string_view head) {
  if (head.starts_with("/* WARNING: ")) head.remove_prefix(head.find('\n') + 1);
  return head.starts_with(kDumpBeginning);
}

// By the write version in the header of a SQLite file.
bool is_in_wal_mode(std::string_view head) { return head.size() > 18 && head[18] == 2; }

constexpr char kWithoutWal[] =
    "the file is in WAL mode, and a pipe, an upload or gzip carries no -wal file; if the original has a -wal file, "
    "its newest commits are missing: import a copy made by VACUUM INTO, or give the original's path to `hiqlite "
    "import`";

base::Status warn_of_down_part(base::TextReader& text, Report& report) {
  std::string head;
  text.rewind();
  HQL_TRY(text.read(head));
  if (const auto up = up_part_of(head); up && up->sql != head)
    report.warnings.add(
        "the file is a migration, and an import runs its down part too; use `hiqlite migrate --db NAME`");
  return {};
}

constexpr std::uint64_t kCopiesOnDisk = 3;                    // at one time: in the log, the -wal and the database
constexpr std::uint64_t kSmallFile = std::uint64_t{1} << 20;  // needs no more room than any write
constexpr std::uint64_t kRehearsedMax = std::uint64_t{16} << 20;
constexpr std::size_t kKeptMax = std::size_t{64} << 10;  // of a report under its idempotency key

class Importer {
 public:
  Importer(const Import& request, const Supervisor& supervisor)
      : request_(request), supervisor_(supervisor), options_(request.options), clock_(supervisor, 0) {}

  base::Result<Report> run() {
    HQL_ASSIGN(path, gunzip(request_.path, {request_.unpacked_path, request_.data_dir}, options_.preview, supervisor_));
    path_ = std::move(path);
    HQL_TRY(open(path_));
    HQL_ASSIGN(is_file, is_sqlite_file(head_));
    if (options_.format && (*options_.format == Format::kSqlite) != is_file)
      return base::make_error(base::Code::kArgument, std::string("the option `format` is ") +
                                                         name_of(*options_.format) + ", and this is " +
                                                         (is_file ? "a" : "no") + " SQLite file");
    if (is_file) {
      const bool lacks_wal = is_in_wal_mode(head_) && (request_.is_streamed || path_ != request_.path);
      auto report = of_sqlite_file();
      if (!report && lacks_wal && report.error().code == base::Code::kNotFound)
        return base::make_error(base::Code::kNotFound, report.error().message + "; " + kWithoutWal);
      if (report && lacks_wal) report->warnings.add(kWithoutWal);
      return report;
    }
    HQL_ASSIGN(text, open_text());
    HQL_ASSIGN(format, format_of(text));
    if (has_rows(format) && options_.table.empty()) options_.table = request_.default_table;
    HQL_TRY(check(format));
    return of_text(text, format);
  }

 private:
  base::Status open(const std::string& path) {
    if (path.empty()) return {};
    HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kReadOnly));
    HQL_ASSIGN(size, file->size());
    std::array<std::byte, 512> head{};  // enough for is_dump() and is_sqlite_file()
    HQL_ASSIGN(count, file->read(0, head));
    file_ = std::move(file);
    size_ = size;
    head_ = base::text_of(base::ByteView(head).first(count));
    return {};
  }

  base::Result<std::size_t> read(std::uint64_t offset, base::MutableByteView out) {
    HQL_TRY(clock_.may_go_on());
    tell(step_, offset, size_);
    return file_ ? file_->read(offset, out) : base::Result<std::size_t>(0);
  }

  void tell(const char* step, std::uint64_t done = 0, std::uint64_t total = 0) const {
    if (supervisor_.progress) supervisor_.progress(step, done, total);
  }

  base::Result<base::TextReader> open_text() {
    // A dump has the bytes of its database, whatever they are.
    const bool keeps_bytes = options_.encoding.empty() && is_dump(head_);
    step_ = "checking the encoding";
    return base::TextReader::open(
        {size_, [this](std::uint64_t offset, base::MutableByteView out) { return read(offset, out); }},
        {keeps_bytes ? "utf-8" : options_.encoding, options_.preview == Preview::kPartial,
         "save the file as UTF-8, or name it with the option `encoding`"});
  }

  base::Result<Format> format_of(base::TextReader& text) const {
    if (options_.format) return *options_.format;
    if (request_.is_sql_or_file) return Format::kSql;
    std::string head;
    HQL_TRY(text.read(head));
    if (const auto format = format_of_text(head))
      return *format == Format::kJsonLines && !options_.key.empty() ? Format::kJson : *format;
    const bool may_be_sql = verb_of(head) != Verb::kOther || begins_with(head, {"PRAGMA"}) ||
                            begins_with(head, {"WITH"}) || without_blank_beginning(head).empty();
    return may_be_sql && options_.table.empty() && request_.default_table.empty() ? Format::kSql : Format::kCsv;
  }

  base::Status check(Format format) const {
    if (request_.allow) HQL_TRY(request_.allow(format));
    HQL_TRY(check_options(options_, format));
    if (options_.preview != Preview::kNo || (size_ <= kSmallFile && format != Format::kSqlite)) return {};
    return base::SpareRoom(base::posix_env(), request_.data_dir).want(kCopiesOnDisk * size_);
  }

  base::Result<Report> of_sqlite_file() {
    if (options_.preview == Preview::kPartial) return Report{Format::kSqlite};
    file_.reset();  // SQLite loses its locks when another descriptor of the file is closed
    std::vector<std::string> tables = options_.tables;
    if (!options_.table.empty()) tables.push_back(options_.table);
    HQL_TRY(check(Format::kSqlite));
    tell("checking");
    {
      HQL_ASSIGN(file, SqliteFile::open(path_, supervisor_));
      HQL_TRY(file->check());
      if (options_.preview == Preview::kWhole) return Report{Format::kSqlite};
      TextFile dump(request_.spare_path, request_.data_dir);
      if (!tables.empty())
        HQL_TRY(write_dump(*file, tables, [&dump](std::string_view part) { return dump.add(part); }));
      // hql_cancel() has said that nothing is applied, also if the check ended before it was interrupted.
      if (const auto* const served = vfs::ServedStatement::current()) HQL_TRY(served->may_go_on());
    }
    if (tables.empty()) return copy_pages();
    HQL_TRY(open(request_.spare_path));
    HQL_ASSIGN(text, open_text());
    HQL_ASSIGN(report, of_text(text, Format::kSql));
    return Report{
        .format = Format::kSqlite, .rows = report.rows, .last_rowid = report.last_rowid, .repeated = report.repeated};
  }

  base::Result<Report> copy_pages() const {
    const bool replaces = options_.replace || request_.replaces_file;
    if (replaces && request_.answers.find)
      return base::make_error(base::Code::kArgument,
                              "Idempotency-Key cannot make `replace` safe to repeat; send it without, and only once");
    HQL_TRY(clock_.may_go_on());  // the client may have heard that nothing is applied
    tell("importing");
    const auto progress = [this](std::uint64_t done, std::uint64_t total) {
      done < total ? tell("importing", done, total) : tell("committing");
    };
    const auto pages =
        import_file(path_, request_.place.database, request_.place.node,
                    replaces ? OldTables::kReplace : OldTables::kRefuse, lock_wait_ms(supervisor_), progress);
    if (pages) return Report{Format::kSqlite};
    if (pages.error().code != base::Code::kExists) return explained(pages.error(), supervisor_);
    return base::with_facts(
        {base::Code::kExists, "the database \"" + request_.place.database +
                                  "\" already has tables; nothing was changed; add " + request_.replace_advice},
        {.states_outcome = true});
  }

  base::Result<Report> of_text(base::TextReader& text, Format format) {
    const bool previews = options_.preview != Preview::kNo;
    const bool exists = request_.place.exists;
    if (!exists && !previews) HQL_TRY(rehearse(text, format));
    const int flags = previews ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE | (exists ? 0 : SQLITE_OPEN_CREATE);
    HQL_ASSIGN(db, previews && !exists ? open_empty() : open_place(request_.place, flags, supervisor_));
    Supervised connection(std::move(db), Confined::kImport, supervisor_, size_);
    if (previews) return read_into(connection, text, format);
    HQL_ASSIGN(same, fingerprint());
    tell("waiting for the write lock");
    HQL_TRY(begin(connection));
    if (const auto before = request_.answers.find ? request_.answers.find() : std::nullopt)
      return repeated(*before, same, format);
    HQL_ASSIGN(report, read_into(connection, text, format));
    if (request_.answers.keep) HQL_TRY(request_.answers.keep(connection.db(), kept(report, same)));
    HQL_TRY(clock_.may_go_on());
    tell("committing");
    HQL_TRY(connection.own("COMMIT"));
    return std::move(report);
  }

  // Nobody may remove a database that others can have written to by now. So a file that fails is found out before its database is created.
  base::Status rehearse(base::TextReader& text, Format format) {
    if (size_ > kRehearsedMax) return {};
    HQL_ASSIGN(db, open_empty());
    Supervisor without_effects = supervisor_;
    if (without_effects.sees == Sees::kNode) without_effects.sees = Sees::kNodeToRead;
    Supervised connection(std::move(db), Confined::kImport, without_effects, size_);
    HQL_TRY(begin(connection));
    const auto report = read_into(connection, text, format);
    if (report) return connection.own("COMMIT");
    // A function in a DEFAULT is refused only when it runs, and SQLite passes its code on.
    const bool needs_the_node =
        connection.has_refused_effect() || (without_effects.sees != supervisor_.sees &&
                                            report.error().sqlite_code == base::extended_code(base::Code::kRefused));
    return needs_the_node ? base::ok() : report.error();
  }

  base::Status begin(Supervised& connection) const {
    sqlite3_db_config(connection.db(), SQLITE_DBCONFIG_ENABLE_FKEY, int{options_.foreign_keys}, nullptr);
    return connection.own("PRAGMA cache_size = -8192; BEGIN IMMEDIATE");
  }

  // A row below piece_size_max() can still find no memory. Nothing is committed here, so the outcome is known.
  base::Result<Report> read_into(Supervised& connection, base::TextReader& text, Format format) {
    try {
      auto report = read_all(connection, text, format);
      if (report || report.error().sqlite_code != SQLITE_NOMEM) return report;
      return out_of_memory(base::facts_of(report.error()).line);
    } catch (const std::bad_alloc&) {
      return out_of_memory(0);
    }
  }

  base::Result<Report> read_all(Supervised& connection, base::TextReader& text, Format format) {
    Report report{format, text.encoding()};
    step_ = options_.preview == Preview::kNo ? "importing" : "checking";
    if (!has_rows(format) && size_ <= kSmallFile) HQL_TRY(warn_of_down_part(text, report));
    if (has_rows(format))
      HQL_TRY(import_rows(connection, text, options_, report, [this](const char* step) { step_ = step; }));
    else
      HQL_TRY(options_.preview == Preview::kNo ? import_script(connection, text, report)
                                               : preview_script(supervisor_, text, report));
    if (options_.preview == Preview::kPartial) report.rows = report.statements = std::nullopt;
    report.warnings.add(text.warning());
    return report;
  }

  // Of the file, and of where and how it goes. 0 without an idempotency key.
  base::Result<std::uint64_t> fingerprint() {
    if (!request_.answers.find) return std::uint64_t{0};
    std::uint64_t hash = base::xxh3(base::view_of(options_.table), options_.replace ? 1 : 0);
    if (!options_.key.empty()) hash = base::xxh3(base::view_of(options_.key), hash);
    base::Bytes part(kSmallFile);
    for (std::uint64_t at = 0; at < size_; at += part.size()) {
      HQL_ASSIGN(count, read(at, part));
      hash = base::xxh3(base::ByteView(part).first(count), hash);
    }
    return hash;
  }

  // As the executor keeps answers: u64 fingerprint | exec::Answer, with the report as its JSON.
  static base::Bytes kept(const Report& report, std::uint64_t fingerprint) {
    Answer answer{static_cast<std::int64_t>(report.rows.value_or(0)), report.last_rowid, json_of(report)};
    if (answer.json.size() > kKeptMax) answer.json.clear();
    base::Writer out;
    out.u64(fingerprint);
    out.raw(encode(answer));
    return out.take();
  }

  static base::Result<Report> repeated(const base::Bytes& before, std::uint64_t fingerprint, Format format) {
    if (before.size() <= sizeof fingerprint || base::load_u64(before.data()) != fingerprint)
      return base::with_facts(
          {base::Code::kArgument,
           "this idempotency key was used for another request within the last hour; nothing was applied"},
          {.states_outcome = true});
    HQL_ASSIGN(answer, decode_answer(base::ByteView(before).subspan(sizeof fingerprint)));
    return Report{
        .format = format, .rows = answer.rows_changed, .last_rowid = answer.last_rowid, .repeated = answer.json};
  }

  const Import& request_;
  const Supervisor& supervisor_;
  ImportOptions options_;
  const Clock clock_;
  std::string path_;                  // of the file, or of what it was unpacked to
  std::unique_ptr<base::File> file_;  // null: it is empty
  std::uint64_t size_ = 0;
  std::string head_;
  const char* step_ = "";  // for which the file is read now
};

}  // namespace

base::Result<Report> run_import(const Import& request, const Supervisor& supervisor) {
  auto report = Importer(request, supervisor).run();
  if (report) return report;
  base::Error error = report.error();
  const bool may_be_applied = error.code == base::Code::kUnknownOutcome || error.code == base::Code::kCommitted ||
                              (error.code == base::Code::kSql && (error.sqlite_code & 0xff) == SQLITE_IOERR);
  if (!base::facts_of(error).states_outcome && !may_be_applied) error.message += "; nothing was changed";
  return error;
}

}  // namespace exec::transfer
