// Ownership: the one rule for who runs the node of a data directory (ARCHITECTURE 9). Pure. Caller: cli/serve/claim.cc.
//
// Whoever has the lock of the directory runs the node (start/data_dir_lock.h). A *service*, `hiqlite serve`, has the first claim to it,
// and shows that by a mark (mark.h). A *replacement*, `hiqlite serve --while-used`, runs the node for programs only while no service wants it.
// Neither ever attaches.
//
//                  lock is free                        signal, or for a replacement a service's mark
//   wanting  ------------------------>  running  ----------------------------------------------------->  ended
//    |  ^  a service waits for a holder that will end
//    +--+-------------------------------------------------------------------------------------------->  ended
//          the holder stays; a replacement leaves the node to any holder, and to a service that wants it
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace server {

enum class Claimant : std::uint8_t { kService, kReplacement };

enum class Holder : std::uint8_t {
  kNobody,
  kLasting,           // a service, or a program that has loaded the extension
  kTemporary,         // a replacement, or a command such as an import
  kOlderReplacement,  // of an earlier release, which may not know the mark
  kUnknown,           // of an earlier release, in another container
};

struct OwnershipLook {
  Holder holder = Holder::kNobody;
  bool service_wants = false;  // another process has the mark
  base::Micros time = 0;
};

class Ownership {
 public:
  enum class Step : std::uint8_t {
    kStart,   // try to take the lock, and call started() after a success
    kWait,    // look again in a moment
    kSignal,  // ask the holder to end, then wait
    kRun,
    kLeave,   // end without an error: another process runs the node, or is about to
    kRefuse,  // end with an error that names the holder
  };
  explicit Ownership(Claimant claimant) : claimant_(claimant) {}

  Step next(const OwnershipLook& look);
  void started() { is_running_ = true; }

 private:
  const Claimant claimant_;
  bool is_running_ = false;
  bool has_signalled_ = false;
  Holder holder_ = Holder::kNobody;  // at the last look
  base::Micros holder_since_ = 0;
};

}  // namespace server
