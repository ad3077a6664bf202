// See ask.h.
#include "server/service/ask.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

// How long to wait after an operation's own deadline. If there is no answer even then, the loop hangs.
constexpr std::uint32_t kGraceMs = 10'000;
constexpr Micros kMeanwhileEvery = 50 * base::kMillisecond;

// The answer of one call.
using Answer = base::Future<Result<Bytes>>;

bool writes(rpc::Op op) {
  return op == rpc::Op::kExecute || op == rpc::Op::kDrop || op == rpc::Op::kApply || op == rpc::Op::kLock ||
         op == rpc::Op::kKvPut || op == rpc::Op::kMember;
}

base::Error stopped_early(rpc::Op op) {
  if (writes(op))
    return base::make_error(Code::kUnknownOutcome, "the node was stopped; whether the write was applied is not known");
  return base::make_error(Code::kStopped, "the node was stopped");
}

class Here final : public Pending {
 public:
  explicit Here(std::shared_ptr<Answer> answer) : answer_(std::move(answer)) {}
  std::optional<Result<Bytes>> take(Micros until) override { return answer_->poll_until(until); }

 private:
  const std::shared_ptr<Answer> answer_;  // shared with the callback on the loop lane
};

class Elsewhere final : public Pending {
 public:
  Elsewhere(std::shared_ptr<net::LocalClient> line, std::uint64_t id) : line_(std::move(line)), id_(id) {}
  std::optional<Result<Bytes>> take(Micros until) override {
    return line_->take(id_, (until - base::posix_env().now()) / base::kMillisecond);
  }

 private:
  const std::shared_ptr<net::LocalClient> line_;  // shared with the other requests on their way
  const std::uint64_t id_;
};

}  // namespace

Micros answer_time(std::uint32_t timeout_ms) { return (Micros{timeout_ms} + kGraceMs) * base::kMillisecond; }

base::Error no_answer(rpc::Op op) {
  if (writes(op))
    return base::make_error(Code::kUnknownOutcome,
                            "the node did not answer in time; whether the write was applied is not known");
  return base::make_error(Code::kTimeout, "the node did not answer in time");
}

Result<std::unique_ptr<Pending>> ask_later(OwnedNode& node, std::uint64_t asker, const rpc::Call& request) {
  const auto answer = std::make_shared<Answer>();
  // A lane that stops destroys its tasks. Then the caller gets an answer at once and not only at its deadline.
  const auto on_destroyed = [answer, op = request.op](void*) { answer->set(stopped_early(op)); };
  Answered done = [answer, destroyed = std::shared_ptr<void>(nullptr, on_destroyed)](Result<Bytes> reply) {
    answer->set(std::move(reply));
  };
  if (!node.answer(asker, rpc::encode(request), std::move(done)))
    return base::make_error(Code::kNotStarted, "the node was stopped; call hql_start() again");
  return std::unique_ptr<Pending>(std::make_unique<Here>(answer));
}

Result<std::unique_ptr<Pending>> ask_later(const std::shared_ptr<net::LocalClient>& line, const rpc::Call& request,
                                           std::uint32_t timeout_ms) {
  HQL_ASSIGN(id, line->send(rpc::encode(request), std::int64_t{timeout_ms} + kGraceMs));
  return std::unique_ptr<Pending>(std::make_unique<Elsewhere>(line, id));
}

std::optional<Result<Bytes>> await_answer(OwnedNode& node, std::uint64_t asker, Pending& pending,
                                          std::uint32_t timeout_ms, const Meanwhile& meanwhile) {
  const auto now = [] { return base::posix_env().now(); };
  const Micros deadline = now() + answer_time(timeout_ms);
  while (true) {
    if (auto reply = pending.take(meanwhile ? std::min(deadline, now() + kMeanwhileEvery) : deadline)) return reply;
    if (now() >= deadline) return std::nullopt;
    if (const Bytes more = meanwhile ? meanwhile() : Bytes(); !more.empty())
      node.answer(asker, more, [](const Result<Bytes>&) {});
  }
}

Result<Bytes> ask(OwnedNode& node, std::uint64_t asker, const rpc::Call& request, std::uint32_t timeout_ms,
                  const Meanwhile& meanwhile) {
  HQL_ASSIGN(pending, ask_later(node, asker, request));
  if (auto reply = await_answer(node, asker, *pending, timeout_ms, meanwhile)) return std::move(*reply);
  return no_answer(request.op);
}

Result<Bytes> ask(net::LocalClient& line, const rpc::Call& request, std::uint32_t timeout_ms,
                  const Meanwhile& meanwhile) {
  return line.call(rpc::encode(request), std::int64_t{timeout_ms} + kGraceMs, meanwhile);
}

Result<Bytes> ask(const std::string& data_dir, const rpc::Call& request, std::uint32_t timeout_ms) {
  HQL_ASSIGN(line, line_to(data_dir, timeout_ms));
  return ask(*line, request, timeout_ms);
}

Result<std::unique_ptr<net::LocalClient>> line_to(const std::string& data_dir, std::uint32_t timeout_ms) {
  return net::LocalClient::connect(data_dir + "/sock", std::int64_t{timeout_ms} + kGraceMs);
}

}  // namespace server
