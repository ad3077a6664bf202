// See launcher_fence.h.
#include "vfs/process/launcher_fence.h"

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "base/log.h"
#include "base/text/percent.h"
#include "vfs/shim/names.h"

namespace vfs {
namespace {

struct Given {
  std::string data_dir;
  std::optional<Fence> fence;
};

Given from_environment() {
  const char* const value = ::secure_getenv(kLauncherFenceVariable);
  if (value == nullptr) return {};
  const std::string text = value;
  const std::size_t space = text.find(' ');
  const auto fence = parse_fence(text.substr(space + 1));
  if (std::string data_dir; fence && base::decode_percent(text.substr(0, space), false, data_dir))
    return {data_dir, *fence};
  base::tell_once(std::string("hiqlite: ") + kLauncherFenceVariable + "=\"" + text +
                  "\" is ignored; only `hiqlite run` sets that variable");
  return {};
}

const Given& given() {
  static const Given* const only = new Given(from_environment());  // never destroyed
  return *only;
}

}  // namespace

std::string launcher_fence_text(const std::string& data_dir, const Fence& fence) {
  return base::encode_percent(data_dir, "/") + " " + std::to_string(fence.token) + ":" + fence.lock;
}

void read_launcher_fence() { given(); }

std::optional<Fence> launcher_fence(const std::string& data_dir) {
  const Given& own = given();
  std::error_code missing;
  const bool applies =
      own.fence && (own.data_dir == data_dir || std::filesystem::equivalent(own.data_dir, data_dir, missing));
  return applies ? own.fence : std::nullopt;
}

}  // namespace vfs
