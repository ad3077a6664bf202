// run-requests: the process in which a node runs statements that a leader may have died of (exec/jail/jail.h). Nobody else calls it, so it is not in
// the table of commands.
#include <malloc.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdio>

#include "cli/command.h"
#include "cli/host.h"

namespace cli {

int run_requests(const std::string& data_dir) {
  constexpr unsigned kFirstOfHost = 3;
  constexpr long kCloseRange = 436;               // close_range(2), which glibc has only since 2.34
  ::syscall(kCloseRange, kFirstOfHost, ~0U, 0U);  // descriptors of the node's process
  ::mallopt(M_ARENA_MAX, 1);                      // each one more takes 64 MiB of the address space, which is limited
  const rlimit none{0, 0};
  ::setrlimit(RLIMIT_CORE, &none);
  // When the machine has no memory left, this process ends first.
  if (std::FILE* const score = std::fopen("/proc/self/oom_score_adj", "we")) {
    std::fputs("1000", score);
    std::fclose(score);
  }
  const auto db = open_host();
  // It does not return when it has begun.
  const auto ran =
      db ? ask_sql(db->get(), "SELECT hql_remote(?1, '{\"run_requests\":true}')", "unix:" + data_dir) : db.error();
  if (!ran) std::fprintf(stderr, "hiqlite run-requests: %s\n", base::to_string(ran.error()).c_str());
  return kFailed;
}

}  // namespace cli
