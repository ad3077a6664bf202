// FileUse: whether the files of one database are open, and since when nobody has used them (ARCHITECTURE 4, "Idle databases").
// Pure; DatabaseImpl uses it under its mutex (rest.cc).
//
//   kOpen --> kMoving --> kAtRest --> kMoving --> kOpen      kMoving: one thread closes or opens the files
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/ids.h"
#include "pages/tx.h"

namespace vfs {

class FileUse {
 public:
  enum class State : std::uint8_t { kOpen, kMoving, kAtRest };
  struct Content {
    std::uint64_t digest = 0;
    pages::PageNo size = 0;
  };

  explicit FileUse(base::Micros now) : used_at_(now) {}

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_open() const { return state_ == State::kOpen; }
  void begin_move() {
    CHECK(state_ != State::kMoving);
    state_ = State::kMoving;
  }
  void end_move(State state) {
    CHECK(state_ == State::kMoving);
    state_ = state;
    if (state == State::kOpen) content_.reset();
  }
  // Stands in for the page hashes until the files are open again.
  [[nodiscard]] const std::optional<Content>& content() const { return content_; }
  void keep_content(Content content) { content_ = content; }

  // False: rest was asked for already.
  bool ask_for_rest() { return !std::exchange(rest_asked_, true); }
  void begin_rest() { rest_asked_ = false; }
  [[nodiscard]] bool will_rest() const { return rest_asked_; }

  // A connection or the applier has used the database since the node started.
  [[nodiscard]] bool was_used() const { return used_; }
  void note_use() { used_ = true; }
  [[nodiscard]] base::Micros used_at() const { return used_at_; }
  void note_end_of_use(base::Micros now) { used_at_ = now; }

 private:
  State state_ = State::kOpen;
  std::optional<Content> content_;
  bool rest_asked_ = false;
  bool used_ = false;
  base::Micros used_at_;
};

}  // namespace vfs
