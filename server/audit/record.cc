// See record.h.
#include "server/audit/record.h"

#include <unistd.h>

#include <cstdint>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "client/client.h"
#include "server/audit/file.h"

namespace audit {

rpc::Call call_to_record(Entry entry) { return {.op = rpc::Op::kAudit, .text = encode(std::move(entry))}; }

void record(const node::Config& config, Entry entry) {
  constexpr std::uint32_t kAnswerMs = 2000;  // a node that stalls must not hold up a restore for long
  if (client::socket_asker(config.data_dir, kAnswerMs, base::kSecond)(call_to_record(entry))) return;
  // A data directory that no node has used gets no file: a restore often runs on another machine.
  const bool has_node = ::access((config.data_dir + "/id").c_str(), F_OK) == 0;
  if (config.audit_log == "none" || (config.audit_log.empty() && !has_node)) return;
  entry.actor = this_process();
  shorten(entry);
  std::string line = line_of(entry, config.node_id, base::posix_env().wall_clock());
  if (config.audit_log == "stderr") return base::write_output(STDERR_FILENO, std::move(line));
  if (const base::Status written = append(path_of(config), config.data_dir, line); !written)
    base::tell_once("warning: the audit log is not written: " + written.error().message);
}

}  // namespace audit
