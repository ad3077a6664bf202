// Outbox: what one answer still has to send. The answer (server/http/reply_writer.h) fills it from any thread; the connection empties it on the loop.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clients/share.h"
#include "base/lane.h"
#include "base/mutex.h"

namespace http {

// Every response begins with it.
inline constexpr std::string_view kStatusLineStart = "HTTP/1.1 ";

class Outbox {
 public:
  enum class End : std::uint8_t {
    kOpen,    // more will come
    kKeep,    // whole; the connection may take the next request
    kClose,   // whole; the connection ends with it
    kBroken,  // not whole, and the client must notice
  };

  using Total = std::shared_ptr<std::atomic<std::size_t>>;  // shared by the outboxes of one server
  // Where the bytes of an outbox are counted.
  struct Room {
    Total of_all;
    Total of_user;  // null for who owns the node
    std::size_t max = 0;
    [[nodiscard]] bool is_full() const { return base::has_share(of_user ? of_user->load() : 0, *of_all, max); }
    void add(std::size_t size) const;
    void remove(std::size_t size) const { add(0 - size); }
  };

  // `lane` is the server's: the server and all outboxes share it, because an answer may outlive the server. `wake` runs on it when there is
  // something to take. write() waits above `unsent_max` bytes.
  Outbox(std::shared_ptr<base::Lane> lane, base::Task wake, std::size_t unsent_max, Room room);

  // --- the answer, any thread. After gone(), all of these do nothing ---
  void put(std::string bytes);
  void end(End how) noexcept;
  // The last bytes and the end in one step: when the client has all, its request no longer counts as running. Either text may be empty.
  void end_with(std::string head, std::string last, End how);
  // See Answer::hold().
  bool hold(std::size_t more);
  // See Answer::mark_read_only().
  void mark_read_only();
  // Ends it with `whole` as the answer; as kBroken if something was put before. From then on gone() is true.
  void give_up(std::string whole);
  // Waits until there is room again. False: the client has gone.
  bool wait_for_room();
  [[nodiscard]] bool has_room() const;
  [[nodiscard]] bool gone() const;

  // --- the connection, on the loop ---
  struct Taken {
    std::vector<std::string> parts;
    std::size_t size = 0;
    End end = End::kOpen;
  };
  Taken take();
  // A FIN does not tell close() from shutdown(SHUT_WR), but a closed socket answers data with a reset. So this gives take() one more byte of the
  // response: of kStatusLineStart, or of the end of the last part, which take() has withheld. The client receives the same bytes as without it.
  // Each TCP proxy on the way needs two more probes. Returns false, and does nothing, unless the answer is read-only and not yet whole.
  bool probe();
  void sent(std::size_t size);
  // The client has gone.
  void abandon();

 private:
  void keep(std::string bytes) REQUIRES(mutex_);
  void enqueue(std::string bytes) REQUIRES(mutex_);
  void wake() noexcept;

  const std::shared_ptr<base::Lane> lane_;
  const base::Task wake_;
  const std::size_t unsent_max_;
  const Room room_;
  mutable base::Mutex mutex_;
  base::CondVar changed_;
  std::vector<std::string> parts_ GUARDED_BY(mutex_);
  std::size_t parts_size_ GUARDED_BY(mutex_) = 0;
  std::size_t unsent_ GUARDED_BY(mutex_) = 0;  // of parts_, and what is being written
  std::size_t held_ GUARDED_BY(mutex_) = 0;
  std::size_t probe_count_ GUARDED_BY(mutex_) = 0;  // since the last part
  bool read_only_ GUARDED_BY(mutex_) = false;
  End end_ GUARDED_BY(mutex_) = End::kOpen;
  bool begun_ GUARDED_BY(mutex_) = false;
  bool woken_ GUARDED_BY(mutex_) = false;
  bool gone_ GUARDED_BY(mutex_) = false;
};

}  // namespace http
