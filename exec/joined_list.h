// JoinedList: what the open transaction of a connection will carry for the shared state. It follows savepoints, and statements that are
// undone, as SQLite tells them to a virtual table. exec/joining.cc owns it; thread of the connection.
#pragma once

#include <vector>

#include "base/result.h"
#include "cache/joined.h"

namespace exec {

class JoinedList {
 public:
  // kArgument: the log would refuse it. kTooLarge: the transaction would carry more than cache::kJoinedBytesMax. Nothing is added then.
  base::Status add(cache::Fence fence);
  base::Status add(cache::Command command);
  base::Status add_all(std::vector<cache::Command> commands);

  // SQLite numbers open savepoints from 0. It also opens one for a statement that it may have to undo.
  // A list that is first used inside savepoints hears only of the innermost one.
  void savepoint(int level);
  // Ends this savepoint and those inside it. What was added stays.
  void release(int level);
  // Removes what was added since the savepoint began, which stays open. -1: since the transaction began.
  void roll_back_to(int level);
  void clear();

  [[nodiscard]] const cache::Joined& joined() const { return joined_; }

 private:
  struct Mark {  // the lengths of the list when a savepoint began
    std::size_t fences = 0;
    std::size_t commands = 0;
    std::size_t bytes = 0;
  };
  [[nodiscard]] Mark now() const { return {joined_.fences.size(), joined_.commands.size(), bytes_}; }
  base::Status take_room(std::size_t bytes);

  cache::Joined joined_;
  std::size_t bytes_ = 0;    // at least what the encoded list has
  std::vector<Mark> marks_;  // of the open savepoints, by level
};

}  // namespace exec
