// The simulated executor.
#include "tests/sim/sim_executor.h"

#include <utility>

namespace sim {

using base::Code;

namespace {

constexpr std::size_t kPlainRequestSize = 9;

}  // namespace

base::Bytes encode_request(RequestKind kind, std::uint64_t op, base::ByteView joined) {
  base::Writer out;
  out.u8(static_cast<std::uint8_t>(kind));
  out.u64(op);
  out.raw(joined);
  return out.take();
}

class SimExecutor final : public node::Executor {
 public:
  SimExecutor(SimExecutors& parts, std::string name) : parts_(parts), name_(std::move(name)) {}

  void run(std::vector<node::ExecuteRequest> batch, std::function<void(node::BatchResult)> done) override {
    parts_.sql_.post([this, batch = std::move(batch), done = std::move(done)]() mutable {
      work(std::move(batch), std::move(done));
    });
  }
  bool needs_own_batch(const node::ExecuteRequest& request) const override {
    return request.body.size() > kPlainRequestSize;
  }
  void interrupt() override {
    if (SimImage* image = parts_.images_.find(name_)) image->interrupt_executor();
  }

 private:
  void work(std::vector<node::ExecuteRequest> batch, std::function<void(node::BatchResult)> done) {
    SimImage* image = parts_.images_.find(name_);
    auto out = std::make_shared<node::BatchResult>();  // shared with the callback
    if (image == nullptr) {
      out->outcome = {vfs::OutcomeKind::kNotApplied, {}, base::make_error(Code::kDropped, name_)};
      parts_.loop_.post([out, done = std::move(done)] { done(*out); });
      return;
    }
    LocalWork work;
    work.executor = true;
    work.deadline = parts_.env_.now() + parts_.timeout_;
    for (const node::ExecuteRequest& request : batch) {
      base::Reader in(request.body);
      const auto kind = static_cast<RequestKind>(in.u8());
      const std::uint64_t op = in.u64();
      if (request.body.size() > kPlainRequestSize)
        work.joined = base::copy_of(in.raw(request.body.size() - kPlainRequestSize));
      node::ExecuteResult result;
      result.origin = request.origin;
      if (!in.at_end() || (kind != RequestKind::kWrite && kind != RequestKind::kRead)) {
        result.body = base::make_error(Code::kSql, "not a request");
      } else if (kind == RequestKind::kWrite) {
        work.ops.push_back(op);
        base::Writer small;
        small.u64(op);
        work.requests.push_back({request.origin, small.take()});
      }
      out->results.push_back(std::move(result));
    }
    image->transact(std::move(work), [this, out, done = std::move(done)](const LocalResult& local) {
      out->outcome = local.outcome;
      out->changed = local.changed;
      out->snapshot = local.snapshot;
      for (node::ExecuteResult& result : out->results) {
        if (!result.body) continue;
        base::Writer count;
        count.u64(local.count);
        result.body = count.take();
      }
      parts_.loop_.post([out, done] { done(*out); });
    });
  }

  SimExecutors& parts_;
  const std::string name_;
};

std::unique_ptr<node::Executor> SimExecutors::make(const std::string& database, base::DatabaseId) {
  return std::make_unique<SimExecutor>(*this, database);
}

}  // namespace sim
