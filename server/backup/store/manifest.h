// Manifest: what one backup is. It is stored last, so a backup without it does not exist. Readable JSON; nothing in it is secret.
//
//   full/<id>/manifest.json
//   full/<id>/databases/<name>.zst      the database as it was at `index`, packed (packed.h)
//   full/<id>/shared.zst                caches, counters, locks and topics (cache/saved.h)
//   log/<cluster>/<first>-<last>.zst       entries of the log between backups (entries.h)
//   full/<id>/restore-<time>-<number>   empty; a restore that began then reads this backup (retention.h)
//   <key of an object>.damaged          a node could not read that object; the text says why (catalog.h)
//   log/<cluster>/cluster.json          when the cluster ran; only in a store that has several (succession.h)
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "node/storage/catalogue.h"

namespace backup {

struct Manifest {
  std::string id;             // backup_id()
  std::uint64_t cluster = 0;  // whose log the index belongs to
  base::NodeId node;          // that made it
  base::Micros made = 0;      // wall clock, since 1970, of the state
  base::Micros clock = 0;     // entries.h
  std::string key;            // name of the key; "": not encrypted
  std::uint64_t bytes = 0;    // stored
  node::Catalogue catalogue;
  bool lacks_key_values = false;  // its node used the key-value store
};

std::string to_json(const Manifest& manifest);
// kCorrupt, kNewerFormat. `where` is named in errors.
base::Result<Manifest> parse_manifest(const std::string& text, const std::string& where);

// When it was made (wall clock) and of which entry it is: ids are in the order of time.
std::string backup_id(base::Micros made, base::Index index);
// The time in an id, in whole milliseconds. Nothing: it is no id.
std::optional<base::Micros> time_of_id(const std::string& id);
inline constexpr char kBackups[] = "full/";
inline constexpr char kLogs[] = "log/";
inline constexpr char kDamagedMark[] = ".damaged";
inline constexpr char kPin[] = "restore-";
inline constexpr char kLifetime[] = "cluster.json";
std::string manifest_key(const std::string& id);
std::string database_key(const std::string& id, const std::string& name);
std::string shared_key(const std::string& id);
// Nothing: `text` is not the 16 hexadecimal digits of a cluster's id.
std::optional<std::uint64_t> parse_cluster(const std::string& text);
std::string log_prefix(std::uint64_t cluster);
std::string log_key(std::uint64_t cluster, base::Index first, base::Index last);
struct LogObject {
  std::string key;
  base::Index first;
  base::Index last;
  std::uint64_t bytes = 0;
};
// Nothing: the key is none of log_key().
std::optional<LogObject> parse_log_key(const std::string& key);

}  // namespace backup
