// Identity of a data directory (R10): reads id, meta and log; decides whether it is the same life as before.
#include "node/storage/data_dir.h"

#include <optional>
#include <string_view>

#include "base/planted_bug.h"
#include "node/storage/identity.h"
#include "node/storage/migration.h"
#include "node/storage/own_files.h"
#include "node/storage/shared_file.h"

namespace node {
namespace {

using base::Code;
using base::Incarnation;
using base::Result;
using base::Status;

constexpr std::size_t kIdFileMax = 4096;
constexpr const char* kEndOfLife = "end-of-life";  // why the next start begins a new incarnation
constexpr const char* kSuperseded = "superseded";

// Empty: missing or damaged, which is the same thing here. A disk that cannot be read now, or a newer version's file, is neither.
Result<std::optional<Identity>> read_id(base::Env& env, const std::string& dir, base::Format known) {
  const auto bytes = base::read_file(env, dir + "/id", kIdFileMax);
  if (!bytes) {
    const Code code = bytes.error().code;
    if (code == Code::kNotFound || code == Code::kTooLarge) return std::optional<Identity>();
    return bytes.error();
  }
  const auto identity = decode_identity_up_to(*bytes, known);
  if (!identity && identity.error().code == Code::kNewerFormat) return identity.error();
  return identity ? std::optional(*identity) : std::nullopt;
}

// What to do about files of a newer version: never a new life beside them, which would be an empty cluster after a rollback of all nodes.
base::Error with_advice(const std::string& dir, const base::Error& error) {
  if (error.code != Code::kNewerFormat) return error;
  return base::make_error(
      error.code,
      dir + ": " + error.message + "; start the version that wrote it, or an empty data_dir. Nothing was changed");
}

Status same_node(const Config& config, base::NodeId found) {
  if (!found || found == config.node_id) return {};
  return base::make_error(Code::kConfig, config.data_dir + " belongs to node " + std::to_string(found.value) +
                                             ", node_id is " + std::to_string(config.node_id.value) +
                                             "; each node needs its own data_dir");
}

Result<bool> has_files(base::Env& env, const std::string& dir, const std::string& folder) {
  HQL_ASSIGN(names, own_files(env, dir, folder));
  return !names.empty();
}

std::uint64_t nonzero_random(base::Env& env) {
  std::uint64_t number = 0;
  while (number == 0) number = env.random();
  return number;
}

// "": there is no such file.
Result<std::string> read_reason(base::Env& env, const std::string& dir, const char* name) {
  const auto bytes = base::read_file(env, dir + "/" + name, kIdFileMax);
  if (!bytes && bytes.error().code == Code::kNotFound) return std::string();
  if (!bytes) return bytes.error();
  return std::string(base::text_of(*bytes));
}

// Without its shared state at the floor of the log, a node would decide otherwise than the others: a fence asks whether a lock is held.
// Then it begins anew, with what they have. A node without others goes on with what its log still says.
bool lacks_shared_state(base::Env& env, const std::string& dir, const Meta& meta, const wal::Recovered& log,
                        std::shared_ptr<cache::State>& shared) {
  const bool has_floor = log.floor.index || meta.floor.at.index;
  if (PLANTED_BUG("lost_state_is_empty") || !meta.others || !meta.catalogue.shared || !has_floor) return false;
  auto loaded = SharedFile::load(env, dir, meta.catalogue.shared);
  if (loaded) shared = std::move(*loaded);
  return !loaded;
}

// A log that ends before the catalogue has lost its end. A damaged last record looks like one that was never written whole, so the log alone does not
// know it (R12).
void notice_lost_end(const Meta& meta, wal::Opened& opened) {
  const wal::Recovered& log = opened.recovered;
  const base::Index last = log.entries.empty() ? log.floor.index : log.entries.back().id.index;
  if (opened.damage || meta.catalogue.at.index <= last) return;
  if (meta.others && meta.floor.at == meta.catalogue.at) return;  // a recorded snapshot: the log will begin after it
  opened.damage = {"its end (entry " + std::to_string(last.value + 1) + " is missing)", meta.catalogue.at};
}

// Damage or a cut-off file has left no entry, and nothing says how long the log was. With such a log the node would pass for a new one, and the
// next database of the same name would replace its files. Only a copy from another node has databases before it has a log.
bool lost_whole_log(const Meta& meta, const wal::Opened& opened, bool databases_there) {
  const wal::Recovered& log = opened.recovered;
  if (!log.entries.empty() || log.floor.index || meta.catalogue.at.index || meta.copied) return false;
  if (opened.damage && opened.damage->last_known.index) return false;
  return meta.cluster && (databases_there || opened.damage);
}

// Why the life cannot go on with this log, or "". `shared` gets the shared state if that had to be read.
std::string log_trouble(base::Env& env, const std::string& dir, const Meta& meta, const wal::Opened& opened,
                        bool databases_there, std::shared_ptr<cache::State>& shared) {
  if (opened.created) return "the log is missing";
  if (lost_whole_log(meta, opened, databases_there))
    return opened.damage ? "the log is damaged at " + opened.damage->where + ", and no entry is left"
                         : "the log has lost all its entries";
  if (lacks_shared_state(env, dir, meta, opened.recovered, shared))
    return "the file of caches, counters, locks and topics is damaged, and the log can no longer rebuild them";
  return "";
}

// Renames what is there out of the way. The suffix is fresh, so nothing older is overwritten.
Status set_aside(base::Env& env, const std::string& dir, std::vector<std::string>& notes) {
  const std::string suffix = ".aside-" + base::hex16(nonzero_random(env));
  // The reason goes last: until then the next start does the rest.
  for (const std::string name : {"id", "meta", "log", "db", "shared", "kv", kSuperseded, kEndOfLife}) {
    HQL_ASSIGN(moved, quarantine(env, dir, name, suffix));
    if (moved) notes.push_back(std::string(name).append(" was quarantined as ").append(name).append(suffix));
  }
  return base::ok();
}

wal::Options log_options(const Config& config, const Meta& meta) {
  wal::Options options;
  options.dir = config.data_dir + "/log";
  // The segments of a cluster that was taken over keep its first id.
  const std::uint64_t cluster = meta.cluster.is_takeover() ? 0 : cluster_id(meta.cluster);
  options.identity = {cluster, meta.node, meta.incarnation};
  options.segment_size = config.wal_size;
  return options;
}

// While the log holds nothing, the cluster in meta may be one that was never formed (ARCHITECTURE 6.2). New segments must not name it: the next start
// would take them for those of another node.
Result<wal::Opened> open_log(base::Env& env, const Config& config, const Meta& meta) {
  HQL_ASSIGN(opened, wal::Log::open(env, log_options(config, meta)));
  const wal::Recovered& log = opened.recovered;
  if (!opened.damage && log.entries.empty() && log.floor == base::LogId{}) opened.log->set_cluster(0);
  return std::move(opened);
}

// A new life: meta first, the log next and the id file last. Without an id file a node has never told anybody who it is.
Result<DataDir> begin_life(base::Env& env, const Config& config, std::vector<std::string> notes) {
  DataDir out;
  out.path = config.data_dir;
  out.notes = std::move(notes);
  out.meta.node = config.node_id;
  out.meta.incarnation = Incarnation{nonzero_random(env)};
  out.meta.boot = 1;
  HQL_ASSIGN(meta_file, MetaFile::create(env, config.data_dir));
  HQL_TRY(meta_file->write(out.meta));
  out.meta_file = std::move(meta_file);
  HQL_ASSIGN(opened, wal::Log::open(env, log_options(config, out.meta)));
  out.opened = std::move(opened);
  return out;
}

Status finish_birth(base::Env& env, const DataDir& data_dir) {
  const base::Bytes id = encode(Identity{data_dir.meta.node, data_dir.meta.incarnation});
  return base::write_file_atomic(env, data_dir.path, "id", id);
}

Status count_boot(DataDir& data_dir) {
  data_dir.meta.boot += 1;
  notice_lost_end(data_dir.meta, data_dir.opened);
  return data_dir.meta_file->write(data_dir.meta);
}

Status make_database_folder(base::Env& env, const std::string& dir) {
  HQL_TRY(env.make_dir(dir + "/db"));
  return env.sync_dir(dir);
}

bool unused(const wal::Opened& opened) {
  if (opened.damage) return false;
  const wal::Recovered& log = opened.recovered;
  return log.entries.empty() && log.hard_state.empty() && log.floor == base::LogId{};
}

// Whether the files of a life that cannot go on may hold what somebody has stored. `log_unused`: the log is missing, or never had an entry.
Result<bool> may_hold_data(base::Env& env, const std::string& dir, bool log_unused) {
  for (const char* const folder : {"db", "shared", "kv"}) {
    HQL_ASSIGN(there, has_files(env, dir, folder));
    if (there) return true;
  }
  return !log_unused;
}

// The end-of-life file comes first. After a crash it makes the next start finish the job, and set aside it keeps
// the reason (node/storage/held_data.h).
Status give_up_life(base::Env& env, const Config& config, const std::optional<Meta>& meta, const std::string& reason,
                    bool log_unused) {
  HQL_ASSIGN(holds_data, may_hold_data(env, config.data_dir, log_unused));
  if (!holds_data) return base::ok();
  if (config.embedded() && !(meta && meta->others))
    return base::make_error(Code::kCorrupt, config.data_dir + ": " + reason + "; " + start_anew(config.data_dir));
  return end_life(env, config.data_dir, reason);
}

// The reason why what is there is not one life, or "".
std::string mismatch(const std::optional<Identity>& id, const std::optional<Meta>& meta, bool log_there) {
  if (!id) return "the id file is missing or damaged";
  if (!meta) return "the meta file is missing or damaged";
  if (!log_there) return "the log is missing";
  if (id->incarnation != meta->incarnation || id->node != meta->node)
    return "id file and meta file are of different incarnations";
  return "";
}

}  // namespace

std::string start_anew(const std::string& dir) {
  return "no other node has a copy of the log, but what was applied is in " + dir + "/db: move " + dir +
         " away, start the node again (it begins empty), and take over each database with SELECT hql_import('<where "
         "you moved it>/db/NAME', "
         "'NAME')";
}

Status end_life(base::Env& env, const std::string& dir, const std::string& reason) {
  return base::write_file_atomic(env, dir, kEndOfLife, base::view_of(std::string_view(reason).substr(0, kIdFileMax)));
}

Status mark_superseded(base::Env& env, const std::string& dir, const std::string& reason) {
  return base::write_file_atomic(env, dir, kSuperseded, base::view_of(std::string_view(reason).substr(0, kIdFileMax)));
}

Result<std::string> why_superseded(base::Env& env, const std::string& dir) {
  return read_reason(env, dir, kSuperseded);
}

Status check_identity(base::Env& env, const Config& config) {
  const auto id = read_id(env, config.data_dir, base::kFormatKnown);
  if (!id) return with_advice(config.data_dir, id.error());
  return same_node(config, *id ? (*id)->node : base::NodeId{});
}

Result<DataDir> open_data_dir(base::Env& env, const Config& config, base::Format known) {
  const std::string& dir = config.data_dir;
  HQL_TRY(env.make_dir(dir));
  const auto id_read = read_id(env, dir, known);
  if (!id_read) return with_advice(dir, id_read.error());
  if (const Status migrated = migrate_data_dir(env, config); !migrated) return with_advice(dir, migrated.error());
  const std::optional<Identity>& id = *id_read;
  std::unique_ptr<MetaFile> meta_file;
  if (auto opened = MetaFile::open(env, dir)) {
    meta_file = std::move(*opened);
  } else if (opened.error().code != Code::kNotFound) {
    return with_advice(dir, opened.error());
  }
  const std::optional<Meta> meta = meta_file ? meta_file->loaded() : std::nullopt;
  HQL_ASSIGN(log_there, has_files(env, dir, "log"));
  HQL_ASSIGN(databases_there, has_files(env, dir, "db"));
  HQL_ASSIGN(shared_there, has_files(env, dir, "shared"));

  const base::NodeId found = id ? id->node : meta ? meta->node : base::NodeId{};
  HQL_TRY(same_node(config, found));

  std::vector<std::string> notes;
  // Nothing, or what a crash during the very first start left: no id file, and a log (if any) that holds nothing.
  const bool unborn = !id && !databases_there && !shared_there && (!meta || meta->boot == 1);
  HQL_ASSIGN(ended, read_reason(env, dir, kEndOfLife));
  const bool fresh = unborn && !log_there && ended.empty();
  if (!fresh) {
    std::string reason = !ended.empty() ? ended : unborn && meta ? "" : mismatch(id, meta, log_there);
    if (reason.empty()) {
      DataDir out;
      auto opened = open_log(env, config, *meta);
      if (!opened && opened.error().code != Code::kMisuse && opened.error().code != Code::kCorrupt)
        return with_advice(dir, opened.error());
      if (!opened) {
        reason = opened.error().message;
      } else if (unborn) {
        reason = unused(*opened) ? "" : "the id file is missing";
      } else {
        reason = log_trouble(env, dir, *meta, *opened, databases_there, out.shared);
      }
      if (opened && reason.empty()) {
        out.path = dir;
        out.meta = *meta;
        if (id) out.format = id->format;
        out.meta_file = std::move(meta_file);
        out.opened = std::move(*opened);
        if (unborn) HQL_TRY(finish_birth(env, out));
        HQL_TRY(count_boot(out));  // also then: the id file may have been lost after peers met the first start
        HQL_TRY(make_database_folder(env, dir));
        return out;
      }
    }
    if (ended.empty())
      HQL_TRY(give_up_life(env, config, meta, reason, !log_there || (unborn && meta && !meta->cluster)));
    meta_file.reset();
    notes.push_back("a new incarnation begins: " + reason);
    HQL_TRY(set_aside(env, dir, notes));
  }
  meta_file.reset();
  HQL_ASSIGN(out, begin_life(env, config, std::move(notes)));
  HQL_TRY(finish_birth(env, out));
  HQL_TRY(make_database_folder(env, dir));
  return std::move(out);
}

}  // namespace node
