// Session: `hiqlite import` and `hiqlite export` as host programs. They attach to the node that runs, or run the node meanwhile, and use the
// code that serves /db/import and /db/export (exec/transfer). Main thread.
#pragma once

#include <functional>
#include <string>

#include "cli/command.h"
#include "exec/transfer/supervisor.h"

namespace cli {

struct Session {
  const node::Config& config;
  exec::transfer::Place place;
  exec::transfer::Supervisor supervisor;  // shows the progress of long work
  std::string spare_path;                 // of a temporary file, which goes with the session
  std::function<void()> clear_progress;   // before anything is printed
  bool is_large = false;                  // the data; its progress is shown at once
};

// Calls `work` when the node has all acknowledged writes. It returns what to print on standard error. The result is the exit code.
int run_session(const Parsed& parsed, const std::function<base::Result<std::string>(Session&)>& work);

}  // namespace cli
