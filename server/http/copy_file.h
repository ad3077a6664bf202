// CopyFile: the place in the data directory for one database on its way from or to a client. The file goes with this object. Any thread, blocking.
// `hiqlite import` and `hiqlite export` outlive a restart of the node.
// So each object holds an OFD lock on one byte of the directory, which its name decides.
#pragma once

#include <string>

namespace http {

class CopyFile {
 public:
  // Chooses a name that is free. Whoever writes the file creates it.
  explicit CopyFile(const std::string& data_dir);
  ~CopyFile();
  CopyFile(const CopyFile&) = delete;
  CopyFile& operator=(const CopyFile&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }

  // Removes the files that a killed process has left.
  static void remove_abandoned(const std::string& data_dir);

 private:
  const std::string path_;
  const int directory_;  // holds the lock; -1: the directory cannot be opened
};

}  // namespace http
