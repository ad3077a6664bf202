// Door: keeps clients out of the databases of this node while they are made again from a backup. They wait in Lookups. Any thread.
#pragma once

#include <atomic>

namespace node {

class Door {
 public:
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

  [[nodiscard]] bool is_closed() const { return closed_.load(); }
  void close() { closed_ = true; }
  void open() { closed_ = false; }

 private:
  std::atomic<bool> closed_{false};
};

}  // namespace node
