// JailProcess: a process that runs requests for this node, `hiqlite run-requests` (exec/jail/jailed.h). It has
// limits, and it ends when this process does.
// It is a child of the host, which may notice that one of its children has ended. The lanes of exec/jail/jail.cc use it, one at a time.
#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/result.h"
#include "exec/jail/jail_frames.h"

namespace exec {

class JailProcess {
 public:
  // Returns when it is ready. kNotFound, kIo, kTimeout: there is none.
  static base::Result<std::unique_ptr<JailProcess>> start(const std::string& program, const std::string& data_dir);
  ~JailProcess();  // kills it
  JailProcess(const JailProcess&) = delete;
  JailProcess& operator=(const JailProcess&) = delete;

  // kStopped: it has ended.
  base::Status send(const JailBatch& batch);
  // Its next word. kTimeout: none came until `deadline`. kStopped: it has ended, and there will be none.
  base::Result<JailWord> receive(base::Micros deadline);
  // Any thread. What it has said can still be received.
  void kill();
  // Waits for its end, and says what it was: "it needed more memory than ...".
  std::string end();

 private:
  JailProcess(pid_t process, int to, int from) : to_(to), from_(from), process_(process) {}
  bool has_ended();
  base::Result<JailWord> next_word(std::size_t size);

  const int to_;
  const int from_;
  base::Bytes received_;
  base::Mutex mutex_;
  pid_t process_ GUARDED_BY(mutex_);  // 0: it was waited for
};

// Those of a node. Few are enough: most batches take one for a moment.
class JailProcesses {
 public:
  JailProcesses(std::string program, std::string data_dir)
      : program_(std::move(program)), data_dir_(std::move(data_dir)) {}

  // An idle one, or a new one. Waits while too many are at work. Errors: there is none.
  base::Result<std::unique_ptr<JailProcess>> take();
  // Null: it has ended.
  void give_back(std::unique_ptr<JailProcess> process);
  // Ends those that nobody has taken for a while.
  void close_idle(base::Micros since);

 private:
  struct Idle {
    std::unique_ptr<JailProcess> process;
    base::Micros since = 0;
  };
  const std::string program_;
  const std::string data_dir_;
  base::Mutex mutex_;
  base::CondVar given_back_;
  int taken_ GUARDED_BY(mutex_) = 0;
  std::vector<Idle> idle_ GUARDED_BY(mutex_);
};

}  // namespace exec
