// See adoption.h.
#include "cli/run/adoption.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <system_error>

#include "base/checksum.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/text/quoting.h"
#include "cli/host.h"
#include "cli/node_files.h"
#include "cli/progress_line.h"
#include "cli/run/child.h"
#include "cli/run/file_users.h"
#include "client/client.h"
#include "exec/connection.h"
#include "vfs/mapped/original.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

using vfs::AtPath;

// A counter has the id of the database into which a file of a pattern was imported last. It outlives that database.
constexpr char kImportedCounter[] = "hiqlite-run/imported/";
// A counter has the hash of the imported file. The id in its name tells the database from an earlier one of that name.
constexpr char kHashCounter[] = "hiqlite-run/import/";

// Empty: there is no such database.
base::Result<std::string> id_of_database(const std::string& data_dir, const std::string& name) {
  constexpr std::uint32_t kFindMs = 10'000;
  return rpc::find_database(client::socket_asker(data_dir, kFindMs), name, vfs::Purpose::kImport, kFindMs)
      .match<base::Result<std::string>>([](const vfs::Present& present) { return std::to_string(present.id.value); },
                                        [] { return std::string(); }, [](const base::Error& why) { return why; });
}

base::Status set_counter(sqlite3* host, const std::string& name, const std::string& number) {
  HQL_TRY(ask_sql(host, ("SELECT hql_counter_set(?1, " + number + ")").c_str(), name));
  return {};
}

base::Status check_unused(const MappedPath& mapped) {
  const FileUsers users = users_of_file(mapped.path);
  if (users == FileUsers::kUnknown)
    base::tell_once(
        "hiqlite: --import gets no file lease here, so it cannot see an idle program of another user or container. "
        "Make sure that none has the file open: its writes would be lost");
  if (users != FileUsers::kSome) return {};
  return base::make_error(base::Code::kBusy, mapped.given +
                                                 " is open in another process, whose writes would be lost; stop that "
                                                 "program first");
}

// SQLite rolls a hot journal back, and moves a -wal into the file. Afterwards the file alone has the data.
base::Status settle(const MappedPath& mapped) {
  HQL_ASSIGN(db, exec::open_connection(mapped.place(), SQLITE_OPEN_READWRITE, "unix", mapped.given));
  if (sqlite3_exec(db.get(), "PRAGMA schema_version; PRAGMA wal_checkpoint(TRUNCATE)", nullptr, nullptr, nullptr) ==
      SQLITE_OK)
    return {};
  return base::sqlite_error(db.get(), mapped.given + " cannot be imported");
}

// As a counter can hold it.
base::Result<std::string> hash_of(const std::string& path) {
  constexpr std::uint64_t kQuietBytes = std::uint64_t{256} << 20;
  HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kReadOnly));
  HQL_ASSIGN(total, file->size());
  ProgressLine progress;
  base::Bytes part(std::size_t{1} << 20);
  std::uint64_t hash = 0;
  for (std::uint64_t at = 0; at < total; at += part.size()) {
    HQL_ASSIGN(size, file->read(at, part));
    hash = base::xxh3(base::ByteView(part).first(size), hash);
    if (total > kQuietBytes) progress.show("reading", at, total);
  }
  return std::to_string(hash >> 1);
}

base::Result<std::string> put_aside(const MappedPath& mapped, const std::string& data_dir) {
  const std::string place = mapped.place();
  struct stat original {};
  ::stat(place.c_str(), &original);
  std::string aside = place + ".before-hiqlite";
  for (int number = 2; ::access(aside.c_str(), F_OK) == 0; ++number)
    aside = place + ".before-hiqlite-" + std::to_string(number);
  HQL_TRY(base::posix_env().rename(place, aside));
  for (const char* const suffix : {"-wal", "-shm", "-journal"})
    std::rename((place + suffix).c_str(), (aside + suffix).c_str());
  vfs::PathRecord(data_dir).add_path(mapped.name, place);
  HQL_TRY(vfs::put_placeholder(place, AtPath::kPlaceholder, mapped.name, data_dir, original.st_mode & 0777));
  HQL_TRY(base::posix_env().sync_dir(std::filesystem::path(place).parent_path().string()));
  return aside;
}

// False also when no node is in that directory, as after a move or for a placeholder from another machine.
base::Result<bool> is_of_another_cluster(const std::string& other_dir, const std::string& data_dir) {
  constexpr std::uint32_t kAnswerMs = 10'000;
  if (std::error_code missing; std::filesystem::equivalent(other_dir, data_dir, missing)) return false;
  const auto identity = read_identity(base::posix_env(), other_dir + "/id");
  if (!identity) return identity.error().code == base::Code::kPermission;
  HQL_ASSIGN(status, rpc::brief_status(client::socket_asker(data_dir, kAnswerMs)));
  for (const auto& member : status["members"])
    if (member.value("incarnation", "") == base::hex16(identity->incarnation.value)) return false;
  return true;
}

}  // namespace

base::Status check_origin(const MappedPath& mapped, const std::string& data_dir) {
  const std::string place = mapped.place();
  const auto origin = vfs::look_at(place) == AtPath::kPlaceholder ? vfs::read_placeholder(place) : std::nullopt;
  if (!origin) return {};
  const std::string stands_for = mapped.given + " stands for the database " + origin->database;
  HQL_ASSIGN(is_foreign, is_of_another_cluster(origin->data_dir, data_dir));
  if (is_foreign)
    return base::make_error(base::Code::kExists,
                            stands_for + " of the node in " + origin->data_dir + ", but this command uses " + data_dir +
                                ": check -c. To move the data, run `hiqlite leave` with that node, then --import "
                                "with this one. To use this node's database instead, delete the placeholder");
  if (origin->database == mapped.name) return {};
  return base::make_error(base::Code::kExists, stands_for + ", not " + mapped.name + ": give --db " +
                                                   base::shell_word(mapped.given + "=" + origin->database) +
                                                   ", or delete the placeholder");
}

base::Status check_file(const Parsed& parsed, const MappedPath& mapped) {
  if (vfs::look_at(mapped.path) != AtPath::kOther) return {};
  if (parsed.has("import"))
    return !is_unwritable(mapped.folder())
               ? base::ok()
               : base::make_error(base::Code::kPermission, "cannot import " + mapped.given + ", because the folder " +
                                                               mapped.folder() + " is not writable; make it writable");
  if (const std::string damage = vfs::damage_of_placeholder(mapped.path); !damage.empty())
    return base::make_error(base::Code::kExists, mapped.given + damage);
  return base::make_error(base::Code::kExists, mapped.given +
                                                   " exists and is not replicated. Add --import to adopt it; the "
                                                   "original is kept. Or move it away");
}

base::Status check_placeholder(const Parsed& parsed, const MappedPath& mapped, const std::string& data_dir,
                               bool exists) {
  const vfs::PathRecord record(data_dir);
  const std::string place = mapped.place();
  const auto is_known = [&] { return record.has_path(mapped.name, place); };
  if (const auto other = mapped.is_named || is_known() ? std::nullopt : record.other_path(mapped.name, place))
    return base::make_error(
        base::Code::kExists,
        "the database " + mapped.name + " belongs to " + *other +
            (vfs::look_at(place) == AtPath::kPlaceholder ? ". Delete the placeholder here, and give" : ". Give") +
            " this path its own: --db " + base::shell_word(mapped.given + "=other.db") + "; or share that one: --db " +
            base::shell_word(mapped.given + "=" + mapped.name));
  HQL_TRY(check_origin(mapped, data_dir));
  if (exists || vfs::look_at(place) != AtPath::kPlaceholder) return {};
  if (!vfs::read_placeholder(place))
    return base::make_error(base::Code::kExists, mapped.given + " exists and is no SQLite file; move it away");
  if (is_known()) {
    say("the database " + mapped.name + " was dropped; removing " + mapped.given);
    return base::posix_env().remove(place);
  }
  return base::make_error(base::Code::kNotFound,
                          mapped.given + " is the placeholder of a database, but the node of " + data_dir +
                              " has none of the name " + mapped.name +
                              ". The text in the file names its database and "
                              "node: " +
                              (parsed.has("config") ? "check -c" : "give -c or --data-dir") +
                              " and =NAME. If the node has lost its data, start it with backup_restore. To begin with "
                              "an empty database, delete the file");
}

base::Status renew_copies(const Parsed& parsed, const std::vector<MappedPath>& files, const Names& existing,
                          const std::string& data_dir) {
  std::vector<vfs::PathRecord::Placeholder> originals;
  int count = 0;
  for (const MappedPath& mapped : files) {
    if (!existing.contains(mapped.name) || vfs::look_at(mapped.path) != AtPath::kPlaceholder) continue;
    const std::string place = mapped.place();
    HQL_ASSIGN(was_replaced, vfs::renew_copy(place, mapped.name, data_dir));
    if (was_replaced && count++ == 0) say(vfs::replacement_warning(mapped.given, mapped.name, config_option(parsed)));
    if (vfs::is_original(place)) originals.push_back({mapped.name, place});
  }
  vfs::PathRecord(data_dir).set_originals(originals, true);  // they may have been moved here
  if (count > 1) say(std::to_string(count) + " placeholders were replaced by copies; the warning names the first");
  return {};
}

base::Status check_not_dropped(const Parsed& parsed, sqlite3* host, const MappedPath& mapped,
                               const std::string& data_dir) {
  if (!mapped.is_member || vfs::look_at(mapped.path) != AtPath::kOther ||
      vfs::PathRecord(data_dir).has_path(mapped.name, mapped.place()))
    return {};
  HQL_ASSIGN(imported, ask_sql(host, "SELECT ifnull(hql_counter_get(?1), 0)", kImportedCounter + mapped.name));
  if (imported == "0") return {};
  HQL_ASSIGN(id, id_of_database(data_dir, mapped.name));
  if (id == imported) return {};
  return base::make_error(base::Code::kExists,
                          mapped.given + " is not imported: the database " + mapped.name +
                              " was imported on another machine, and then dropped. Delete the file, or move it away. "
                              "To bring its data back, move it away and run: hiqlite import" +
                              config_option(parsed) + " --db " + mapped.name + " FILE");
}

base::Status adopt(sqlite3* host, const MappedPath& mapped, const std::string& data_dir, const RunImport& run_import,
                   const WithNode& with_node) {
  if (vfs::look_at(mapped.path) != AtPath::kOther) return {};
  HQL_TRY(check_links(mapped, data_dir));
  HQL_TRY(check_unused(mapped));
  HQL_TRY(settle(mapped));
  HQL_ASSIGN(hash, hash_of(mapped.place()));
  std::string id;
  std::string known;
  const auto look_up = [&]() -> base::Status {
    HQL_ASSIGN(found, id_of_database(data_dir, mapped.name));
    id = found;
    HQL_ASSIGN(counter, id.empty() ? std::string() : ask_sql(host, "SELECT hql_counter_get(?1)", kHashCounter + id));
    known = counter;
    return {};
  };
  HQL_TRY(with_node(look_up));
  const bool was_imported = known == hash;
  if (!was_imported) {
    HQL_TRY(run_import());
    HQL_TRY(check_unused(mapped));
    HQL_ASSIGN(after, hash_of(mapped.place()));
    if (after != hash)
      return base::make_error(base::Code::kBusy, mapped.given +
                                                     " was changed during its import; stop the program that "
                                                     "writes it, drop the database " +
                                                     mapped.name + ", and import it again");
    HQL_TRY(with_node(look_up));
    if (id.empty())
      return base::make_error(base::Code::kDropped, "the database " + mapped.name + " was dropped during its import; " +
                                                        mapped.given + " stays where it is");
    HQL_TRY(with_node([&] { return set_counter(host, kHashCounter + id, hash); }));
  }
  if (mapped.is_member) HQL_TRY(with_node([&] { return set_counter(host, kImportedCounter + mapped.name, id); }));
  HQL_ASSIGN(aside, put_aside(mapped, data_dir));
  say(mapped.given + (was_imported ? " was imported before, so the database stays as it is" : " is now replicated") +
      "; the original is " + aside);
  return {};
}

}  // namespace cli
