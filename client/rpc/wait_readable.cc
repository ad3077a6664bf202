// See wait_readable.h.
#include "client/rpc/wait_readable.h"

namespace rpc {

base::Result<base::Index> wait_readable(const AskNode& ask, const std::vector<std::string>& databases,
                                        base::Index index, std::uint32_t timeout_ms) {
  Call call{.op = Op::kWaitReadable, .number = index.value, .timeout_ms = timeout_ms};
  for (const std::string& name : databases) {
    if (!call.text.empty()) call.text += kBetweenDatabases;
    call.text += name;
  }
  auto reply = ask(call);
  if (!reply && reply.error().code == base::Code::kProtocol) {  // an older node
    call.op = index == kAcknowledged ? Op::kBarrier : Op::kWaitIndex;
    reply = ask(call);
  }
  if (!reply) return reply.error();
  if (index != kAcknowledged) return index;
  HQL_ASSIGN(number, decode_number(*reply));
  return base::Index(number);
}

}  // namespace rpc
