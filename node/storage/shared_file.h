// SharedFile: the shared state on disk, <data_dir>/shared/<index>, written in the background and named by the catalogue of that index. The meta file
// says which one counts; the one before it is removed after that. Loop lane; the file is written on the maintenance lane.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cache/saved.h"
#include "node/hub.h"
#include "node/site.h"

namespace node {

class SharedFile {
 public:
  explicit SharedFile(Site& site) : site_(site) {}

  static std::string path(const std::string& data_dir, base::Index index) {
    return data_dir + "/shared/" + base::hex16(index.value);
  }
  // Start-up. kCorrupt, kNotFound, kIo.
  static base::Result<std::shared_ptr<cache::State>> load(base::Env& env, const std::string& data_dir,
                                                          base::Index index);

  // Up to `size` bytes of it, for who copies it. Maintenance lane.
  static base::Result<base::Bytes> read(base::Env& env, const std::string& data_dir, base::Index index,
                                        std::uint64_t offset, std::size_t size);

  // The state began with that file; 0: with nothing.
  void loaded(base::Index index) { index_ = index; }
  // The file that was loaded or saved last; 0: none.
  [[nodiscard]] base::Index last() const { return index_; }
  // The file that holds the state as it is now; nothing: it must be saved first.
  [[nodiscard]] std::optional<base::Index> current(const cache::State& state) const;
  // Saves it as it is at `index`; `done` on the loop lane. kFull, kIo.
  void save(const cache::State& state, base::Index index, std::function<void(base::Status)> done);
  // The meta file names one of these from now on: the others are removed, but for a newer one that it may name next.
  void keep(std::vector<base::Index> indexes);
  // About how long the last file is.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  Site& site_;
  base::Index index_;          // of the last file
  std::uint64_t changes_ = 0;  // State::changes() in it
  // Whose file it is; only compared. A snapshot's state is saved while the one before it is still in use. Null: the state of the start.
  const cache::State* state_ = nullptr;
  std::uint64_t bytes_ = 0;
  base::Index newest_;  // of all that were begun
};

}  // namespace node
