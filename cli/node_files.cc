// Prints and checks id, meta, the shared state and .sums (cli/node_files.h).
#include "cli/node_files.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "cache/saved.h"
#include "cache/state.h"
#include "node/storage/format1.h"
#include "node/storage/meta.h"
#include "node/storage/shared_file.h"
#include "pages/sums.h"
#include "wal/log.h"

namespace cli {
namespace {

constexpr std::size_t kIdSizeMax = 4096;
constexpr std::size_t kMetaSlots = 2;
constexpr std::string_view kSums = ".sums";

std::string id_text(base::LogId id) { return std::to_string(id.term.value) + ":" + std::to_string(id.index.value); }
std::string ballot_text(const node::Ballot& ballot) {
  return ballot ? std::to_string(ballot.number) + "/" + base::hex16(ballot.holder.value) : "none";
}
std::string salts_text(const std::uint32_t (&salts)[2]) {
  return base::hex16(std::uint64_t{salts[0]} << 32 | salts[1]);
}

base::Error named(const std::string& path, base::Error error) {
  error.message = path + ": " + error.message;
  return error;
}

// Each slot, or the reason why it does not count. Prints a line when the file is of format 1.
base::Result<std::array<base::Result<node::MetaSlot>, kMetaSlots>> read_meta(base::Env& env, const std::string& path,
                                                                             const Line& line) {
  HQL_ASSIGN(bytes, base::read_file(env, path, kMetaSlots * node::kMetaSlotSize));
  bytes.resize(kMetaSlots * node::kMetaSlotSize);
  const base::ByteView all = bytes;
  const auto slots_by = [all](auto decode) {
    return std::array<base::Result<node::MetaSlot>, kMetaSlots>{decode(all.first(node::kMetaSlotSize)),
                                                                decode(all.subspan(node::kMetaSlotSize))};
  };
  auto slots = slots_by(node::decode_meta_slot);
  for (const auto& slot : slots)
    if (slot || slot.error().code == base::Code::kNewerFormat) return slots;
  auto older = slots_by(node::decode_format1_meta_slot);
  if (!older[0] && !older[1]) return slots;
  line(path + ": format 1; the next start of the node migrates this data directory");
  return older;
}

const node::MetaSlot* newest_of(const std::array<base::Result<node::MetaSlot>, kMetaSlots>& slots) {
  const node::MetaSlot* newest = nullptr;
  for (const auto& slot : slots)
    if (slot && (newest == nullptr || slot->generation > newest->generation)) newest = &*slot;
  return newest;
}

// The file of the shared state that the newest slot names; "": none. A node reads no other file of that folder.
std::string shared_path(const std::string& data_dir,
                        const std::array<base::Result<node::MetaSlot>, kMetaSlots>& slots) {
  const node::MetaSlot* const newest = newest_of(slots);
  if (newest == nullptr || !newest->meta.catalogue.shared) return "";
  return node::SharedFile::path(data_dir, newest->meta.catalogue.shared);
}

base::Result<pages::SumsFile::Loaded> read_sums(base::Env& env, const std::string& path) {
  HQL_ASSIGN(file, pages::SumsFile::open(env, path, base::OpenMode::kReadOnly));
  HQL_ASSIGN(loaded, file->load(file->record().page_size));
  if (!loaded.exists) return base::make_error(base::Code::kCorrupt, "no valid record of page hashes");
  return std::move(loaded);
}

// The names of the `.sums` files in <data_dir>/db. None if that folder does not exist.
base::Result<std::vector<std::string>> sums_files(base::Env& env, const std::string& data_dir) {
  const std::string dir = data_dir + "/db";
  HQL_ASSIGN(exists, env.exists(dir));
  if (!exists) return std::vector<std::string>{};
  HQL_ASSIGN(names, env.list(dir));
  std::erase_if(names, [](const std::string& name) {
    return name.size() <= kSums.size() || name.compare(name.size() - kSums.size(), kSums.size(), kSums) != 0;
  });
  return std::move(names);
}

void dump_slot(std::size_t number, const node::MetaSlot& slot, const Line& line) {
  const node::Meta& meta = slot.meta;
  line("meta slot " + std::to_string(number) + " generation=" + std::to_string(slot.generation) +
       " node=" + std::to_string(meta.node.value) + " incarnation=" + base::hex16(meta.incarnation.value) + " boot=" +
       std::to_string(meta.boot) + " cluster=" + ballot_text(meta.cluster) + " promise=" + ballot_text(meta.promise) +
       " catalogue=" + id_text(meta.catalogue.at) + (meta.catalogue.formed ? " formed" : ""));
  line("  floor=" + id_text(meta.floor.at) +
       " members=" + (meta.floor.configuration ? std::to_string(meta.floor.configuration->all().size()) : "none"));
  for (const node::CatalogueRow& row : meta.catalogue.rows)
    line("  database " + std::to_string(row.id.value) + " \"" + row.name +
         "\" created_term=" + std::to_string(row.created.value) + " page_size=" + std::to_string(row.page_size) +
         " pages=" + std::to_string(row.size) + " last=" + id_text(row.last) + " digest=" + base::hex16(row.digest));
}

void dump_sums(const std::string& name, const pages::SumsFile::Loaded& loaded, const Line& line) {
  const pages::SumsRecord& record = loaded.record;
  std::string bad;
  for (const std::uint32_t block : loaded.bad_blocks) bad += (bad.empty() ? "" : ",") + std::to_string(block);
  line("sums \"" + name + "\" generation=" + std::to_string(record.generation) +
       " database=" + std::to_string(record.db.value) + " page_size=" + std::to_string(record.page_size) +
       " pages=" + std::to_string(record.page_count) + " base=" + id_text(record.base) +
       " digest=" + base::hex16(record.digest) + " wal_before=" + salts_text(record.wal_salt) +
       " wal_newest=" + salts_text(record.wal_salt_next) + (bad.empty() ? "" : " unknown_blocks=" + bad));
}

// Nothing: the log cannot be read.
std::optional<raft::Configuration> members_of(base::Env& env, const std::string& data_dir, const node::Meta& meta) {
  if (!meta.others) return meta.floor.configuration;
  const auto payload = wal::last_configuration(env, data_dir + "/log");
  if (!payload) return std::nullopt;
  if (!*payload) return meta.floor.configuration;
  const auto members = raft::decode_configuration(**payload);
  return members ? std::optional(*members) : std::nullopt;
}

// A snapshot comes only from another member, and only to a member.
bool has_no_source(const raft::Configuration& members, base::Member self) {
  if (members.contains(self)) return members.all().size() == 1;
  return std::find(members.removed.begin(), members.removed.end(), self.id) != members.removed.end();
}

}  // namespace

base::Result<node::Identity> read_identity(base::Env& env, const std::string& path) {
  HQL_ASSIGN(bytes, base::read_file(env, path, kIdSizeMax));
  return node::decode_identity(bytes);
}

base::Status dump_node_files(base::Env& env, const std::string& data_dir, const Line& line) {
  if (const auto identity = read_identity(env, data_dir + "/id"))
    line("id node=" + std::to_string(identity->node.value) +
         " incarnation=" + base::hex16(identity->incarnation.value));
  else
    line("id " + base::to_string(identity.error()));
  if (const auto slots = read_meta(env, data_dir + "/meta", line)) {
    for (std::size_t i = 0; i < kMetaSlots; ++i) {
      if (const auto& slot = (*slots)[i]; slot)
        dump_slot(i, *slot, line);
      else
        line("meta slot " + std::to_string(i) + " " + base::to_string(slot.error()));
    }
    if (const std::string path = shared_path(data_dir, *slots); !path.empty())
      if (const auto dumped = cache::dump_file(env, path, line); !dumped)
        line("shared state " + base::to_string(dumped.error()));
  } else {
    line("meta " + base::to_string(slots.error()));
  }
  const std::string dir = data_dir + "/db/";
  HQL_ASSIGN(files, sums_files(env, data_dir));
  for (const std::string& name : files) {
    const std::string database = name.substr(0, name.size() - kSums.size());
    if (const auto loaded = read_sums(env, dir + name))
      dump_sums(database, *loaded, line);
    else
      line("sums \"" + database + "\" " + base::to_string(loaded.error()));
  }
  return base::ok();
}

base::Status verify_node_files(base::Env& env, const std::string& data_dir, const Line& line) {
  const std::string id = data_dir + "/id";
  if (const auto identity = read_identity(env, id); !identity) return named(id, identity.error());
  line(id + ": ok");
  const std::string meta = data_dir + "/meta";
  const auto slots = read_meta(env, meta, line);
  if (!slots) return named(meta, slots.error());
  for (const auto& slot : *slots)
    if (!slot && slot.error().code == base::Code::kNewerFormat) return named(meta, slot.error());
  if (!(*slots)[0] && !(*slots)[1]) return named(meta, (*slots)[0].error());
  line(meta + ": ok");
  if (const std::string path = shared_path(data_dir, *slots); !path.empty()) {
    cache::State state;
    HQL_TRY(cache::read_file(env, path, state));
    line(path + ": ok");
  }
  const std::string dir = data_dir + "/db/";
  HQL_ASSIGN(files, sums_files(env, data_dir));
  for (const std::string& name : files) {
    const std::string path = dir + name;
    if (const auto loaded = read_sums(env, path); !loaded)
      return loaded.error().code == base::Code::kNewerFormat ? loaded.error() : named(path, loaded.error());
    line(path + ": ok");
  }
  return base::ok();
}

std::uint64_t cluster_of(base::Env& env, const std::string& data_dir) {
  const auto slots = read_meta(env, data_dir + "/meta", [](const std::string&) {});
  const node::MetaSlot* const newest = slots ? newest_of(*slots) : nullptr;
  return newest != nullptr ? node::cluster_id(newest->meta.cluster) : 0;
}

bool is_only_copy(base::Env& env, const std::string& data_dir, const std::string& database) {
  const auto slots = read_meta(env, data_dir + "/meta", [](const std::string&) {});
  const node::MetaSlot* const newest = slots ? newest_of(*slots) : nullptr;
  if (newest == nullptr || !newest->meta.floor.at.index) return false;
  const auto members = members_of(env, data_dir, newest->meta);
  const auto& rows = newest->meta.catalogue.rows;
  return members && has_no_source(*members, {newest->meta.node, newest->meta.incarnation}) &&
         std::any_of(rows.begin(), rows.end(), [&](const node::CatalogueRow& row) { return row.name == database; });
}

}  // namespace cli
