// backup: asks the node for one, or for a verification, and lists what there is.
#include <chrono>
#include <cstdio>
#include <future>
#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "cli/backup_store.h"
#include "cli/command.h"
#include "cli/progress_line.h"
#include "server/backup/store/listing.h"
#include "server/backup/workers.h"

namespace cli {
namespace {

using base::Json;
using base::Result;

constexpr long kBackupMs = 12L * 3600 * 1000;
constexpr long kStatusMs = 1000;
constexpr long kWarningMs = 10'000;
constexpr std::chrono::milliseconds kLook{300};

Result<Json> ask_json(const node::Config& config, const rpc::Call& call, long timeout_ms) {
  HQL_ASSIGN(reply, asker(config, timeout_ms)(call));
  return base::read_json(base::text_of(reply), "the answer of the node");
}

// A terminal sees meanwhile what the node is doing.
Result<std::string> ask_and_show(const node::Config& config, const rpc::Call& call) {
  backup::Workers worker(1);
  auto reply = worker.run([&] { return asker(config, kBackupMs)(call); });
  ProgressLine line;
  while (line.is_terminal() && reply.wait_for(kLook) != std::future_status::ready) {
    auto status = ask_json(config, {rpc::Op::kStatus}, kStatusMs);
    if (status && (*status)["backup"]["running"].is_string())
      line.show((*status)["backup"]["running"].get<std::string>(), 0, 0);
  }
  HQL_ASSIGN(bytes, reply.get());
  return std::string(base::text_of(bytes));
}

// Where a list comes from. The node is asked if it runs, since it may have settings and secrets that this process lacks.
struct Places {
  bool by_node = false;
  std::vector<std::string> names;  // "local", "s3" or a folder
  std::string text;                // for people
};

Places places_of(const node::Config& config, const std::string& from) {
  Places places;
  const bool is_folder = !from.empty() && from != "local" && from != "s3";
  auto status = is_folder ? Result<Json>(Json()) : ask_json(config, {rpc::Op::kStatus}, kStatusMs);
  places.by_node = status && !is_folder;
  if (places.by_node) {
    places.text = "as the running node sees them, with its settings:";
    for (const Json& target : (*status)["backup"]["targets"]) {
      if (!from.empty() && from != target.value("target", "")) continue;
      places.names.push_back(target.value("target", ""));
      places.text += "\n  " + places.names.back() + ": " + target.value("place", "");
    }
  } else if (from.empty() && !config.s3_url.empty()) {
    const auto folder = store_of(config, "local", nullptr);
    if (folder || folder.error().code != base::Code::kNotFound)
      places.names.emplace_back("local");  // else the disk is lost
    places.names.emplace_back("s3");
  }
  if (places.names.empty()) places.names.push_back(from);
  return places;
}

base::Status add_rows(const node::Config& config, bool by_node, const std::string& place, rpc::Op op, Json& rows) {
  if (by_node) {
    HQL_ASSIGN(found, ask_json(config, {.op = op, .text = place}, kBackupMs));
    for (Json& row : found) rows.push_back(std::move(row));
    return {};
  }
  HQL_ASSIGN(keys, backup::Keys::parse(config.enc_keys, config.enc_key_active));
  HQL_ASSIGN(store, store_of(config, place, nullptr));
  backup::Catalog catalog(*store, keys, backup::Marks::kBelieved);
  const std::string target = store->is_server() ? "s3" : place.empty() || place == "local" ? "local" : "folder";
  return (op == rpc::Op::kBackups ? backup::list_backups : backup::list_ranges)(catalog, target, rows);
}

unsigned long long number_of(const Json& row, const char* key) { return row.value(key, 0ULL); }

void print_backups(const Json& rows) {
  std::printf("%-32s %-7s %-25s %12s %12s  %s\n", "id", "target", "time", "index", "bytes", "cluster");
  for (const Json& row : rows) {
    const std::string error = row.value("error", "");
    std::printf("%-32s %-7s %-25s %12llu %12llu  %s%s\n", row.value("id", "").c_str(), row.value("target", "").c_str(),
                row.value("time", "").c_str(), number_of(row, "index"), number_of(row, "bytes"),
                row.value("cluster", "").c_str(), (error.empty() ? "" : "  UNUSABLE: " + error).c_str());
  }
}

void print_ranges(const Json& rows) {
  if (rows.empty()) {
    std::printf("nothing can be restored\n");
    return;
  }
  std::printf("%-25s %-25s %-7s %12s %12s  %s\n", "restorable from", "up to", "target", "from index", "to index",
              "cluster");
  for (const Json& row : rows)
    std::printf("%-25s %-25s %-7s %12llu %12llu  %s\n", row.value("from_time", "").c_str(),
                row.value("to_time", "").c_str(), row.value("target", "").c_str(), number_of(row, "from_index"),
                number_of(row, "to_index"), row.value("cluster", "").c_str());
}

// People see the targets that answer, and then the error of another. A program gets all rows or none.
base::Status list(const Parsed& parsed, const node::Config& config) {
  const bool only_ranges = parsed.has("ranges");
  const Places places = places_of(config, parsed.get("from"));
  Json backups = Json::array();
  Json ranges = Json::array();
  base::Status all;
  for (const std::string& place : places.names) {
    base::Status listed =
        only_ranges ? base::ok() : add_rows(config, places.by_node, place, rpc::Op::kBackups, backups);
    if (listed && (only_ranges || !parsed.has("json")))
      listed = add_rows(config, places.by_node, place, rpc::Op::kBackupRanges, ranges);
    if (!listed) all = listed;
  }
  if (!all && (parsed.has("json") || (backups.empty() && ranges.empty()))) return all;
  if (parsed.has("json")) {
    std::printf("%s\n", base::dump_json(only_ranges ? ranges : backups).c_str());
    return {};
  }
  if (!only_ranges) {
    print_backups(backups);
    std::printf("\n");
  }
  print_ranges(ranges);
  std::fflush(stdout);
  if (places.by_node) std::fprintf(stderr, "\n%s\n", places.text.c_str());
  return all;
}

base::Status verify(const Parsed& parsed, const node::Config& config) {
  const std::string what = parsed.has("from") ? parsed.get("from") + ":latest" : "latest";
  HQL_ASSIGN(text, ask_and_show(config, {.op = rpc::Op::kVerifyBackup, .text = what}));
  if (parsed.has("json")) {
    std::printf("%s\n", text.c_str());
    return {};
  }
  HQL_ASSIGN(found, base::read_json(text, "the answer of the node"));
  std::printf("ok: %s restores up to %s, index %llu\n", found.value("place", "").c_str(),
              found.value("time", "").c_str(), number_of(found, "index"));
  for (const Json& row : found["databases"])
    std::printf("  %s: integrity_check ok; digest %s equals %s\n", row.value("name", "").c_str(),
                row.value("digest", "").c_str(),
                row.value("compared_with", "") == "cluster"
                    ? "the cluster's"
                    : "the recorded one; the node's log no longer has that entry");
  return {};
}

base::Status make(const node::Config& config) {
  HQL_ASSIGN(id, ask_and_show(config, {rpc::Op::kBackup}));
  std::printf("%s\n", id.c_str());
  std::fflush(stdout);
  auto status = ask_json(config, {rpc::Op::kStatus}, kWarningMs);
  if (const Json warning = status ? (*status)["backup"]["warning"] : Json(); warning.is_string() && warning != "")
    std::fprintf(stderr, "warning: %s\n", warning.get<std::string>().c_str());
  return {};
}

}  // namespace

int run_backup(const Parsed& parsed) {
  const bool lists = parsed.has("list") || parsed.has("ranges");
  if (lists && parsed.has("verify")) return usage_error(*parsed.command, "give only one of --list and --verify");
  if (parsed.has("from") && !lists && !parsed.has("verify"))
    return usage_error(*parsed.command, "--from goes with --list or --verify; a new backup goes to all targets");
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  const base::Status done = lists                  ? list(parsed, *config)
                            : parsed.has("verify") ? verify(parsed, *config)
                                                   : make(*config);
  return done ? int{kOk} : report(done.error());
}

}  // namespace cli
