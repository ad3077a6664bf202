// Fuzz target: /proc/self/cgroup (base/os/memory_limit.h). The roots always count, and no file is outside the cgroup file system.
//
// input: the text
#include "base/os/memory_limit.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const auto files = base::memory_limit_files(base::text_of(input));
  FUZZ_REQUIRE(files.contains("/sys/fs/cgroup/memory.max"));
  FUZZ_REQUIRE(files.contains("/sys/fs/cgroup/memory/memory.limit_in_bytes"));
  for (const std::string& file : files) {
    FUZZ_REQUIRE(file.starts_with("/sys/fs/cgroup/"));
    FUZZ_REQUIRE(file.find("/../") == std::string::npos);
  }
  if (files.size() > 2) accepted();
  FUZZ_CANARY(files.size() > 5);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto bytes = [](std::string_view text) {
    const base::ByteView view = base::view_of(text);
    return base::Bytes(view.begin(), view.end());
  };
  return {{"valid-v1", bytes("5:pids:/\n4:cpu,memory:/docker/1f\n0::/../other\n")},
          {"valid-v2", bytes("0::/system.slice/hiqlite.service\n")}};
}
