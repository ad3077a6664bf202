// PathRecord: what a node remembers of the files outside its directory, in <data_dir>/paths (docs/internals/formats.md, "Mapped paths").
// A missing line never costs data, so a line that cannot be written is no error. Any process and thread.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace vfs {

class PathRecord {
 public:
  explicit PathRecord(std::string data_dir) : data_dir_(std::move(data_dir)) {}

  // By the owner of the node, when it starts. Creates the file if it is missing.
  void create() const;

  // The SQLite file `path`, as it is now, was copied into the database.
  void add_import(const std::string& database, const std::string& path) const;
  // Whether it was, and is unchanged. Also true for a database that is older than the record, because nobody knows.
  [[nodiscard]] bool may_be_imported(const std::string& database, const std::string& path) const;

  // `path` stands for the database.
  void add_path(const std::string& database, const std::string& path) const;
  // The same for a new database. It does not read the whole record, so it may repeat a line.
  void add_new_path(const std::string& database, const std::string& path) const;
  [[nodiscard]] bool has_path(const std::string& database, const std::string& path) const;
  // Another path that has stood for the database, and still has a placeholder.
  [[nodiscard]] std::optional<std::string> other_path(const std::string& database, const std::string& path) const;

  struct Placeholder {
    std::string database;
    std::string path;
  };
  // `are_marked`: their copies can be told from them (original.h). Syncs the record once.
  void set_originals(const std::vector<Placeholder>& placeholders, bool are_marked) const;
  // The same for a new database. It does not read the record.
  void set_new_original(const Placeholder& placeholder, bool is_marked) const;
  // What was set last. Nothing: it was never set, or the data directory was copied or restored since.
  // False also where a copy of the data directory would not be noticed.
  [[nodiscard]] std::optional<bool> had_original(const std::string& database, const std::string& path) const;

  // A placeholder at the end of a run with --allow-reset. `state`: one word for its folder and its database.
  struct Left {
    Placeholder placeholder;
    std::string state;
  };
  void set_left(const std::vector<Left>& all) const;
  // Whether that was set last, and the data directory was not copied or restored since.
  [[nodiscard]] bool was_left_in(const Left& left) const;

 private:
  [[nodiscard]] std::string file() const { return data_dir_ + "/paths"; }
  // Empty. A start writes it anew if it is a copy, so that it gets another stamp.
  [[nodiscard]] std::string mark_file() const { return file() + ".mark"; }
  void append(const std::string& line) const;
  // What follows these two words in the lines that begin with them.
  [[nodiscard]] std::vector<std::string> values(const std::string& kind, const std::string& database) const;
  // The last word of a new `original` line, and of the last line of that kind for that path ("": there is none).
  [[nodiscard]] std::string present_state(bool is_marked) const;
  [[nodiscard]] std::string recorded_state(const std::string& kind, const std::string& database,
                                           const std::string& path) const;

  const std::string data_dir_;
};

}  // namespace vfs
