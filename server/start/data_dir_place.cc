// See data_dir_place.h.
#include "server/start/data_dir_place.h"

#include <unistd.h>

#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include "base/file_names.h"
#include "node/config/hiqlite_keys.h"

namespace server {
namespace {

using Path = std::filesystem::path;

// generate-config writes a comment above data_dir. It tells which rule the file was written for.
constexpr char kSaysBeside[] = "a relative one is beside this file";
constexpr char kSaysCurrentDirectory[] = "# directory of this node's files; one node each\n";

Path full_path(const Path& path) {
  std::error_code failed;
  const Path full = std::filesystem::absolute(path, failed);
  return failed ? path : full.lexically_normal();
}

bool is_same_file(const Path& a, const Path& b) {
  std::error_code missing;
  return full_path(a) == full_path(b) || std::filesystem::equivalent(a, b, missing);
}

// Two of three names, because a damaged node may lack one, and any folder may have a `log`.
bool holds_node(const std::string& dir) {
  int found = 0;
  for (const char* const name : {"/id", "/meta", "/log"}) found += ::access((dir + name).c_str(), F_OK) == 0 ? 1 : 0;
  return found >= 2;
}

// The old `generate-config --out cluster` wrote data_dir = "cluster/data1" into cluster/node1.toml. That names the
// folder "data1" beside the file, whatever the current directory is now. Returns that name; empty for any other file.
std::string generated_name(const std::string& file, const std::string& written) {
  const Path config = full_path(file);
  const Path dir = Path(written).lexically_normal();
  const std::string name = dir.filename().string();
  const std::string number = name.starts_with("data") ? name.substr(std::string_view("data").size()) : "";
  const bool generated = base::is_decimal(number) && config.filename() == "node" + number + ".toml" &&
                         dir.has_parent_path() && dir.parent_path().filename() == config.parent_path().filename();
  return generated ? name : "";
}

// Nodes in the folders a/ and b/ may each have a node.toml with data_dir = "data". In a/, `data` is not the node of ../b/node.toml.
bool has_namesake_here(const std::string& file) {
  const Path name = Path(file).filename();
  return ::access(name.c_str(), F_OK) == 0 && !is_same_file(name, file);
}

// For a file that means its own folder. Do not start an empty node there when the data may have been left behind.
base::Result<DataDirPlace> only_beside(const std::string& file, const std::string& written, const std::string& beside) {
  if (!holds_node(written) || holds_node(beside)) return DataDirPlace{beside, ""};
  return base::make_error(base::Code::kConfig,
                          file + ": data_dir: \"" + written + "\" means " + full_path(beside).string() +
                              ", beside this file, and holds no node; but " + full_path(written).string() +
                              ", in the current directory, is a node's. Move that one there, or write the absolute "
                              "path that you mean. Nothing was started");
}

base::Error two_nodes(const std::string& file, const std::string& written, const std::string& one,
                      const std::string& other) {
  return base::make_error(base::Code::kConfig,
                          file + ": data_dir: \"" + written + "\" may mean " + full_path(one).string() + " or " +
                              full_path(other).string() +
                              ", and both hold a node. Write the absolute path that you mean. Nothing was changed");
}

}  // namespace

base::Result<DataDirPlace> place_data_dir(const std::string& file, const std::string& text,
                                          const node::Config& config) {
  const std::string& written = config.data_dir;
  const auto slash = file.rfind('/');
  if (written.front() == '/') return DataDirPlace{written, ""};
  const std::string folder = slash == std::string::npos ? "" : file.substr(0, slash + 1);
  const std::string beside = folder.empty() ? written : folder + written.substr(written.starts_with("./") ? 2 : 0);
  if (text.find(kSaysBeside) != std::string::npos) return only_beside(file, written, beside);
  const std::string name = generated_name(file, written);
  const bool says_current = config.like_hiqlite() || text.find(kSaysCurrentDirectory) != std::string::npos;
  if (name.empty() && !says_current && has_namesake_here(file)) return only_beside(file, written, beside);

  // The first one is where a new node goes.
  std::vector<std::string> places = {beside, written};
  if (says_current) places = {written, beside};
  if (!name.empty()) places.insert(places.begin(), folder + name);
  std::string chosen;
  for (const std::string& place : places) {
    if (!holds_node(place)) continue;
    if (chosen.empty()) chosen = place;
    if (!is_same_file(chosen, place)) return two_nodes(file, written, chosen, place);
  }
  if (chosen.empty()) chosen = places.front();
  if (is_same_file(chosen, beside)) return DataDirPlace{beside, ""};
  if (!name.empty() && chosen == places.front()) return DataDirPlace{chosen, ""};
  return DataDirPlace{chosen, file + ": data_dir: \"" + written + "\" is taken from the current directory, as " +
                                  full_path(chosen).string() +
                                  "; write that path, so that a start from elsewhere finds the same data"};
}

base::Result<std::string> check_other_default(const node::Config& config) {
  if (config.given("data_dir") || holds_node(config.data_dir)) return std::string();
  const Path other = config.like_hiqlite() ? node::Config().data_dir : node::kHiqliteDataDir;
  for (const Path& place : {Path(config.source).parent_path() / other, other}) {
    if (!holds_node(place)) continue;
    const std::string text =
        config.source + ": data_dir is not set, and means " + full_path(config.data_dir).string() +
        ", which holds no node. " + full_path(place).string() +
        " holds one, and is the default with another value of `defaults`; set data_dir to the one that you mean";
    if (config.like_hiqlite()) return base::make_error(base::Code::kConfig, text);
    return text;
  }
  return std::string();
}

}  // namespace server
