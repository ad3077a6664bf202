// See in_process.h.
#include "client/in_process.h"

#include "base/future.h"
#include "vfs/process/fork.h"

namespace client {
namespace {

using base::Code;

// The identities of other processes' connections are small numbers (net/local/local_server.h).
constexpr std::uint64_t kOfThisProcess = std::uint64_t{1} << 63;

class InProcessConnection final : public Connection {
 public:
  explicit InProcessConnection(std::weak_ptr<LocalNode> node) : node_(std::move(node)) {}
  // It may be closed long after its node was stopped, or while the process ends. A forked child must not touch the node's
  // mutexes: a thread that does not exist there may hold them.
  ~InProcessConnection() override {
    try {
      if (const auto node = identity_ != 0 && forks_ == vfs::fork_count() ? node_.lock() : nullptr)
        node->use([this](node::Node& running) { running.connection_closed(identity_); });
    } catch (const std::exception&) {  // no memory: the locks are free when the node's session ends
    }
  }

  base::Result<std::uint64_t> send(const rpc::Call& call, base::Micros /*deadline*/) override {
    if (identity_ == 0 && rpc::operation(call.op).repeat == rpc::Repeat::kReconnected)
      identity_ = base::posix_env().random() | kOfThisProcess;
    if (call.op == rpc::Op::kPoll && late_poll_ != 0) {
      next_poll_ = call;
      return std::exchange(late_poll_, 0);
    }
    HQL_TRY(start(call, ++last_id_));
    return last_id_;
  }

  std::optional<Reply> receive(std::uint64_t id, rpc::Op op, base::Micros until) override {
    auto reply = answers_.at(id)->poll_until(until);
    if (!reply) return reply;
    answers_.erase(id);
    if (op != rpc::Op::kPoll || !next_poll_) return reply;
    const rpc::Call poll = *std::exchange(next_poll_, std::nullopt);
    if (*reply && !(*reply)->empty()) return reply;
    const base::Status started = start(poll, id);
    return started ? receive(id, op, until) : Reply(started.error());
  }

  [[nodiscard]] bool is_open() const override { return !stopped_ && !node_.expired(); }
  [[nodiscard]] bool probe() override {
    const auto node = node_.lock();
    return node != nullptr && node->use([](node::Node&) {});
  }

 private:
  base::Status start(const rpc::Call& call, std::uint64_t id) {
    const auto answer = answers_[id] = std::make_shared<base::Future<Reply>>();
    // A lane that stops destroys its tasks. Then the caller gets an answer at once and not only at its deadline.
    const auto on_destroyed = [answer, changes = rpc::changes(call)](void*) {
      answer->set(changes ? base::make_error(Code::kUnknownOutcome,
                                             "the node was stopped; whether the write was applied is not known")
                          : base::make_error(Code::kStopped, "the node was stopped"));
    };
    auto done = [answer, destroyed = std::shared_ptr<void>(nullptr, on_destroyed)](Reply reply) {
      answer->set(std::move(reply));
    };
    const auto node = node_.lock();
    stopped_ = node == nullptr || !node->answer(identity_, rpc::encode(call), std::move(done));
    return stopped_ ? base::make_error(Code::kNotStarted, "the node was stopped; call hql_start() again") : base::ok();
  }

  // The answer to a poll has left the inbox. If it comes too late, as after a pause of the process, it belongs to the next poll.
  void abandon(std::uint64_t id, rpc::Op op) override {
    if (op == rpc::Op::kPoll)
      late_poll_ = id;
    else
      answers_.erase(id);
  }

  const std::weak_ptr<LocalNode> node_;
  const unsigned forks_ = vfs::fork_count();
  bool stopped_ = false;
  std::uint64_t identity_ = 0;  // 0: it has not wanted a lock or a topic yet
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, std::shared_ptr<base::Future<Reply>>> answers_;  // shared with the node's callbacks
  std::uint64_t late_poll_ = 0;
  std::optional<rpc::Call> next_poll_;  // it is sent if the late one brings no message
};

class InProcessClient final : public Client {
 public:
  InProcessClient(std::weak_ptr<LocalNode> node, const std::string& data_dir)
      : Client({Transport::kInProcess, data_dir, false}), node_(std::move(node)) {}

 private:
  base::Result<SharedConnection> connect(base::Micros /*deadline*/) override {
    return SharedConnection(std::make_shared<InProcessConnection>(node_));
  }

  const std::weak_ptr<LocalNode> node_;
};

}  // namespace

std::shared_ptr<Client> in_process_client(const std::weak_ptr<LocalNode>& node, const std::string& data_dir) {
  return std::make_shared<InProcessClient>(node, data_dir);
}

}  // namespace client
