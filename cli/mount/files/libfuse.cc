// See libfuse.h.
#include "cli/mount/files/libfuse.h"

#include <dlfcn.h>

#include <optional>
#include <type_traits>

#include "cli/mount/files/file_system.h"

namespace cli::mount {
namespace {

std::optional<Libfuse> load_libfuse() {
  void* library = ::dlopen("libfuse3.so.4", RTLD_NOW);  // 3.17 and newer
  if (library == nullptr) library = ::dlopen("libfuse3.so.3", RTLD_NOW);
  bool is_complete = library != nullptr;
  const auto find = [&](auto& function, const char* name) {
    if (is_complete) function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(::dlsym(library, name));
    is_complete = function != nullptr;
  };
  Libfuse fuse{};
  find(fuse.session_new, "fuse_session_new");
  find(fuse.session_mount, "fuse_session_mount");
  find(fuse.receive, "fuse_session_receive_buf");
  find(fuse.process, "fuse_session_process_buf");
  find(fuse.notify_store, "fuse_lowlevel_notify_store");
  find(fuse.notify_stale, "fuse_lowlevel_notify_inval_inode");
  find(fuse.interrupted, "fuse_req_interrupted");
  find(fuse.add_entry, "fuse_add_direntry");
  find(fuse.reply_none, "fuse_reply_none");
  find(fuse.reply_statfs, "fuse_reply_statfs");
  find(fuse.context, "fuse_req_ctx");
  find(fuse.reply_err, "fuse_reply_err");
  find(fuse.reply_entry, "fuse_reply_entry");
  find(fuse.reply_create, "fuse_reply_create");
  find(fuse.reply_attr, "fuse_reply_attr");
  find(fuse.reply_readlink, "fuse_reply_readlink");
  find(fuse.reply_open, "fuse_reply_open");
  find(fuse.reply_write, "fuse_reply_write");
  find(fuse.reply_buf, "fuse_reply_buf");
  find(fuse.reply_lock, "fuse_reply_lock");
  return is_complete ? std::optional(fuse) : std::nullopt;
}

}  // namespace

const Libfuse* libfuse() {
  static const std::optional<Libfuse> loaded = load_libfuse();
  return loaded ? &*loaded : nullptr;
}

std::string why_no_libfuse() {
  return libfuse() != nullptr ? "" : "libfuse3 is not installed; install the package fuse3";
}

}  // namespace cli::mount
