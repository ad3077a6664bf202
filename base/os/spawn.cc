// See spawn.h.
#include "base/os/spawn.h"

#include <dlfcn.h>
#include <spawn.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "base/os/descriptor_limit.h"
#include "base/text/c_locale.h"

namespace base {
namespace {

// A release runs on glibc 2.28, so it looks up newer functions when it runs. Null: this glibc has none of that name.
template <typename Argument>
auto newer_action(const char* name) {
  return reinterpret_cast<int (*)(posix_spawn_file_actions_t*, Argument)>(::dlsym(RTLD_DEFAULT, name));
}

// Before glibc 2.34 the child can inherit a descriptor that another thread opens meanwhile without O_CLOEXEC.
void close_other_descriptors(posix_spawn_file_actions_t& files) {
  if (const auto close_from = newer_action<int>("posix_spawn_file_actions_addclosefrom_np")) {
    close_from(&files, STDERR_FILENO + 1);
  } else if (const auto open = open_descriptors()) {
    for (const int fd : *open)
      if (fd > STDERR_FILENO) ::posix_spawn_file_actions_addclose(&files, fd);
  }
}

}  // namespace

// A host such as Python has its own copy of the variable `environ`, and libc uses that one. The core is loaded with
// RTLD_DEEPBIND, so its `environ` is libc's original, which stays null. Look the symbol up as the main program does.
char* const* process_environment() {
  static char** const* const variable = [] {
    void* const program = ::dlopen(nullptr, RTLD_LAZY);
    void* const symbol = program != nullptr ? ::dlsym(program, "__environ") : nullptr;
    return symbol != nullptr ? static_cast<char***>(symbol) : &::environ;
  }();
  static char* const none = nullptr;
  return *variable != nullptr ? *variable : &none;
}

Result<pid_t> spawn(const Spawn& what) {
  const auto change_directory = newer_action<const char*>("posix_spawn_file_actions_addchdir_np");  // glibc 2.29
  std::vector<std::string> words;
  if (change_directory == nullptr) {
    if (::access(what.words[0].c_str(), X_OK) != 0)
      return make_error(Code::kIo, what.words[0] + " cannot be started: " + errno_text(errno));
    words = {"/bin/sh", "-c", R"(cd -- "$0" && exec "$@")", what.directory};
  }
  words.insert(words.end(), what.words.begin(), what.words.end());
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t none;
  sigset_t all;
  sigemptyset(&none);
  sigfillset(&all);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSID);
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  if (what.in >= 0) ::posix_spawn_file_actions_adddup2(&files, what.in, STDIN_FILENO);
  if (what.out >= 0) ::posix_spawn_file_actions_adddup2(&files, what.out, STDOUT_FILENO);
  close_other_descriptors(files);
  if (change_directory != nullptr) change_directory(&files, what.directory.c_str());
  pid_t child = 0;
  const int failed = ::posix_spawn(&child, arguments[0], &files, &attributes, arguments.data(), process_environment());
  ::posix_spawn_file_actions_destroy(&files);
  ::posix_spawnattr_destroy(&attributes);
  if (failed != 0) return make_error(Code::kIo, words[0] + " cannot be started: " + errno_text(failed));
  return child;
}

}  // namespace base
