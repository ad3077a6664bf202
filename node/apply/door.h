// Door: keeps clients out of the databases of this node while they are made again from a backup. Who comes meanwhile waits.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace node {

class Door {
 public:
  using Done = std::function<void(base::Status)>;

  // The calls of this thread pass, as long as the object lives: it does the work that the others wait for.
  class Key {
   public:
    Key() { t_held = true; }
    ~Key() { t_held = false; }
    Key(const Key&) = delete;
    Key& operator=(const Key&) = delete;
    [[nodiscard]] static bool held() { return t_held; }

   private:
    static inline thread_local bool t_held = false;
  };

  // Any thread.
  [[nodiscard]] bool keeps_out() const { return closed_.load() && !Key::held(); }
  void close() { closed_ = true; }

  // Loop lane.
  void open();
  // `done` when the door is open, or at the deadline (Env::now()): kBusy.
  void wait(base::Micros deadline, Done done);
  void expire(base::Micros now);

 private:
  std::atomic<bool> closed_{false};
  std::vector<std::pair<base::Micros, Done>> waiting_;
};

}  // namespace node
