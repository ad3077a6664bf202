// See manifest.h.
#include "server/backup/store/manifest.h"

#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/file_names.h"
#include "base/text/json.h"
#include "base/text/utc_time.h"
#include "server/backup/moment.h"

namespace backup {
namespace {

using base::Code;
using base::Json;
using base::Result;

constexpr int kVersion = 1;

std::string digits(base::Index index) {
  char text[32];
  std::snprintf(text, sizeof text, "%016llu", static_cast<unsigned long long>(index.value));
  return text;
}

std::uint64_t hex_number(const Json& json, const char* key) {
  return std::strtoull(json.value(key, std::string("0")).c_str(), nullptr, 16);
}

}  // namespace

std::string to_json(const Manifest& manifest) {
  const node::Catalogue& all = manifest.catalogue;
  Json json = {{"format", kVersion},
               {"id", manifest.id},
               {"time", base::time_text(manifest.made)},
               {"made_us", manifest.made},
               {"clock_us", manifest.clock},
               {"cluster", base::hex16(manifest.cluster)},
               {"node", manifest.node.value},
               {"key", manifest.key},
               {"bytes", manifest.bytes},
               {"index", all.at.index.value},
               {"term", all.at.term.value},
               {"entry_time_us", all.time},
               {"last_drop", all.last_drop.value},
               {"shared", all.shared.value},
               {"databases", Json::array()}};
  for (const node::CatalogueRow& row : all.rows)
    json["databases"].push_back({{"name", row.name},
                                 {"id", row.id.value},
                                 {"created", row.created.value},
                                 {"page_size", row.page_size},
                                 {"pages", row.size},
                                 {"digest", base::hex16(row.digest)},
                                 {"last_index", row.last.index.value},
                                 {"last_term", row.last.term.value}});
  if (manifest.lacks_key_values) json["lacks_key_values"] = true;
  return base::dump_json_indented(json, 2) + "\n";
}

Result<Manifest> parse_manifest(const std::string& text, const std::string& where) {
  const auto read = base::read_json(text, where);
  if (!read) return base::make_error(Code::kCorrupt, read.error().message);
  const Json& json = *read;
  base::Error damaged = base::make_error(Code::kCorrupt, where + " is no manifest of a backup");
  if (!json.is_object() || !json.contains("format") || !json["format"].is_number_integer()) return damaged;
  if (json["format"] != kVersion)
    return base::make_error(Code::kNewerFormat, where + ": a newer version has written this backup; use that one");
  try {
    Manifest manifest;
    manifest.id = json.at("id");
    manifest.made = json.at("made_us");
    manifest.clock = json.at("clock_us");
    manifest.cluster = hex_number(json, "cluster");
    manifest.node = base::NodeId(json.at("node").get<std::uint64_t>());
    manifest.key = json.at("key");
    manifest.bytes = json.at("bytes");
    manifest.lacks_key_values = json.value("lacks_key_values", false);
    node::Catalogue& all = manifest.catalogue;
    all.at = {base::Term(json.at("term").get<std::uint64_t>()), base::Index(json.at("index").get<std::uint64_t>())};
    all.time = json.at("entry_time_us");
    all.formed = true;
    all.last_drop = base::Index(json.at("last_drop").get<std::uint64_t>());
    all.shared = base::Index(json.at("shared").get<std::uint64_t>());
    for (const Json& one : json.at("databases")) {
      node::CatalogueRow row;
      row.name = one.at("name");
      row.id = base::DatabaseId(one.at("id").get<std::uint64_t>());
      row.created = base::Term(one.at("created").get<std::uint64_t>());
      row.page_size = one.at("page_size");
      row.size = one.at("pages");
      row.digest = hex_number(one, "digest");
      row.last = {base::Term(one.at("last_term").get<std::uint64_t>()),
                  base::Index(one.at("last_index").get<std::uint64_t>())};
      const bool is_page_size = row.page_size >= 512 && row.page_size <= 65536 && std::has_single_bit(row.page_size);
      if (!is_page_size || !pages::valid_database_name(row.name)) return damaged;
      all.rows.push_back(row);
    }
    return manifest;
  } catch (const Json::exception&) {
    return damaged;
  }
}

std::string backup_id(base::Micros made, base::Index index) {
  std::string time = base::time_text(made);
  std::erase_if(time, [](char letter) { return letter == '-' || letter == ':' || letter == '.'; });
  return time + "-" + std::to_string(index.value);
}

std::optional<base::Micros> time_of_id(const std::string& id) {
  std::string text = "YYYY-MM-DDThh:mm:ss.fffZ";
  std::size_t taken = 0;
  for (char& letter : text)
    if (letter != '-' && letter != ':' && letter != '.' && taken < id.size()) letter = id[taken++];
  const auto time = base::parse_time(text);
  return time ? std::optional(*time) : std::nullopt;
}

std::optional<std::uint64_t> parse_cluster(const std::string& text) {
  if (!base::is_hex16(text)) return std::nullopt;
  return std::strtoull(text.c_str(), nullptr, 16);
}

std::string manifest_key(const std::string& id) { return kBackups + id + "/manifest.json"; }
std::string database_key(const std::string& id, const std::string& name) {
  return kBackups + id + "/databases/" + name + ".zst";
}
std::string shared_key(const std::string& id) { return kBackups + id + "/shared.zst"; }
std::string log_prefix(std::uint64_t cluster) { return kLogs + base::hex16(cluster) + "/"; }
std::string log_key(std::uint64_t cluster, base::Index first, base::Index last) {
  return log_prefix(cluster) + digits(first) + "-" + digits(last) + ".zst";
}

std::optional<LogObject> parse_log_key(const std::string& key) {
  unsigned long long first = 0;
  unsigned long long last = 0;
  int end = 0;
  const std::string name = key.substr(key.rfind('/') + 1);
  if (std::sscanf(name.c_str(), "%16llu-%16llu.zst%n", &first, &last, &end) != 2 ||
      static_cast<std::size_t>(end) != name.size() || last < first)
    return std::nullopt;
  return LogObject{key, base::Index(first), base::Index(last), 0};
}

}  // namespace backup
