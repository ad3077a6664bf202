// Operation: something that is audited when it ends. If it is destroyed before that, its outcome is unknown. One thread at a time.
#pragma once

#include <exception>
#include <functional>
#include <utility>

#include "server/audit/entry.h"

namespace audit {

class Operation {
 public:
  using Sink = std::function<void(Entry)>;
  Operation(Sink sink, Entry entry) : sink_(std::move(sink)), entry_(std::move(entry)) {}
  ~Operation() {
    try {
      end(Outcome::kUnknown);
    } catch (const std::exception&) {  // no memory: a destructor must not throw
    }
  }
  Operation(const Operation&) = delete;
  Operation& operator=(const Operation&) = delete;

  Entry& entry() { return entry_; }
  // For long work, which leaves this line also when its process is killed.
  void start() const {
    Entry started = entry_;
    started.outcome = Outcome::kStarted;
    sink_(std::move(started));
  }
  // Only the first of the calls below counts.
  void end(Outcome outcome) {
    entry_.outcome = outcome;
    if (!std::exchange(ended_, true)) sink_(entry_);
  }
  void fail(base::Code code) { end(entry_.failed(code).outcome); }
  template <class T>
  void end_with(const base::Result<T>& result) {
    result ? end(Outcome::kOk) : fail(result.error().code);
  }
  // It turned out to be nothing that is audited.
  void discard() { ended_ = true; }

 private:
  const Sink sink_;
  Entry entry_;
  bool ended_ = false;
};

}  // namespace audit
