// What a key of a cache, a counter and a lock answer when nobody else uses them: models for tests/sim/linearizable.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace sim {

// A key of a cache. What is stored is the number of the call that stores it, so every value is another one. 0: there is no such key.
struct CacheKey {
  using State = std::uint64_t;
  enum class Kind : std::uint8_t { kPut, kTake, kReplace, kSwap, kRemove, kRead, kExpire };
  struct Op {
    Kind kind = Kind::kRead;
    std::uint64_t value = 0;     // that is stored; kSwap: 0 removes the key
    std::uint64_t expected = 0;  // kSwap; kExpire: the value that is gone when its time is over
    std::optional<std::uint64_t> answer = std::nullopt;
    bool operator==(const Op&) const = default;
  };
  static std::optional<State> step(State now, const Op& op) {
    const auto answers = [&op](std::uint64_t value) { return !op.answer || *op.answer == value; };
    switch (op.kind) {
      case Kind::kPut:
        return op.value;
      case Kind::kTake:
        return answers(now) ? std::optional<State>(0) : std::nullopt;
      case Kind::kReplace:
        return answers(now) ? std::optional(now == 0 ? 0 : op.value) : std::nullopt;
      case Kind::kSwap: {
        const bool equal = now == op.expected;
        return answers(equal ? 1 : 0) ? std::optional(equal ? op.value : now) : std::nullopt;
      }
      case Kind::kRemove:
        return answers(now == 0 ? 0 : 1) ? std::optional<State>(0) : std::nullopt;
      case Kind::kRead:
        return answers(now) ? std::optional(now) : std::nullopt;
      case Kind::kExpire:
        return now == op.expected ? 0 : now;
    }
    return std::nullopt;
  }
  static std::string text(const Op& op) {
    const char* const names[] = {"put", "take", "replace", "cas", "del", "read", "expire"};
    return std::string(names[static_cast<std::size_t>(op.kind)]) + " value " + std::to_string(op.value) + " expected " +
           std::to_string(op.expected) + " -> " + (op.answer ? std::to_string(*op.answer) : "?");
  }
};

// A counter; and a topic, whose messages are counted. Adding 0 reads it.
struct Count {
  using State = std::int64_t;
  struct Op {
    std::int64_t amount = 0;
    std::optional<std::int64_t> answer = std::nullopt;  // the sum
    bool operator==(const Op&) const = default;
  };
  static std::optional<State> step(State now, const Op& op) {
    const State sum = now + op.amount;
    return !op.answer || *op.answer == sum ? std::optional(sum) : std::nullopt;
  }
  static std::string text(const Op& op) {
    return "add " + std::to_string(op.amount) + " -> " + (op.answer ? std::to_string(*op.answer) : "?");
  }
};

// A lock. Whoever has it is known by the token, or by a number above kNoToken when the caller never heard one.
struct Holder {
  static constexpr std::uint64_t kNoToken = std::uint64_t{1} << 40;
  struct State {
    std::uint64_t holder = 0;  // 0: it is free
    std::uint64_t last = 0;    // token that was given: they only grow
    auto operator<=>(const State&) const = default;
  };
  enum class Kind : std::uint8_t { kLock, kTaken, kUnlock, kHolds, kEnd };
  struct Op {
    Kind kind = Kind::kHolds;
    std::uint64_t who = 0;
    std::optional<bool> answer = std::nullopt;  // kUnlock, kHolds: whether `who` had it
    bool operator==(const Op&) const = default;
  };
  static std::optional<State> step(const State& now, const Op& op) {
    const bool holds = now.holder == op.who;
    const State free{0, now.last};
    switch (op.kind) {
      case Kind::kLock:
        if (now.holder != 0 || (op.who < kNoToken && op.who <= now.last)) return std::nullopt;
        return State{op.who, op.who < kNoToken ? op.who : now.last};
      case Kind::kTaken:  // who asked did not get it
        return now.holder != 0 ? std::optional(now) : std::nullopt;
      case Kind::kUnlock:
        if (op.answer && *op.answer != holds) return std::nullopt;
        return holds ? free : now;
      case Kind::kHolds:
        return !op.answer || *op.answer == holds ? std::optional(now) : std::nullopt;
      case Kind::kEnd:  // its time is over, or its connection is gone
        return holds ? free : now;
    }
    return std::nullopt;
  }
  static std::string text(const Op& op) {
    const char* const names[] = {"lock", "taken", "unlock", "holds", "end"};
    return std::string(names[static_cast<std::size_t>(op.kind)]) + " " + std::to_string(op.who) + " -> " +
           (op.answer ? (*op.answer ? "yes" : "no") : "?");
  }
};

}  // namespace sim
