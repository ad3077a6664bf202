// ProgramNotes: the socket on which the preload library tells the launcher what the program's SQLite opens (ext/preload/settings.h).
// Every user of the machine can connect to an abstract socket, so a note counts only with the secret from the program's environment.
// Main thread; no method blocks.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "base/os/file_owner.h"
#include "cli/run/descriptor.h"

namespace cli {

struct Note {
  std::string library;
  int version = 0;
  std::string problem;
  std::string path;
  std::string wait;        // kNoteWait
  base::FileOwner user{};  // of the process
  Descriptor connection;   // the process may wait until this is closed
};

class ProgramNotes {
 public:
  ProgramNotes();

  // The value of HQL_RUN_LAUNCHER.
  [[nodiscard]] std::string address() const;
  [[nodiscard]] int fd() const { return events_.get(); }  // readable: call take()
  std::vector<Note> take();

 private:
  void watch(int fd, int operation) const;

  const std::string name_;
  const std::string secret_;
  const Descriptor events_;
  const Descriptor listener_;
  std::deque<Descriptor> silent_;  // connections whose note has not come yet
};

}  // namespace cli
