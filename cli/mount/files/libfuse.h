// The functions of libfuse3 that the mount uses. The library is loaded on demand, so nothing else needs it. Any thread.
#pragma once

#define FUSE_USE_VERSION 31
#include <fuse3/fuse_lowlevel.h>

namespace cli::mount {

struct Libfuse {
  // From 3.17 on, the header has a macro of this name.
  fuse_session* (*session_new)(fuse_args*, const fuse_lowlevel_ops*, size_t, void*);
  decltype(&fuse_session_mount) session_mount;
  decltype(&fuse_session_receive_buf) receive;
  decltype(&fuse_session_process_buf) process;
  decltype(&fuse_lowlevel_notify_store) notify_store;
  decltype(&fuse_lowlevel_notify_inval_inode) notify_stale;
  decltype(&fuse_req_interrupted) interrupted;
  decltype(&fuse_add_direntry) add_entry;
  decltype(&fuse_reply_none) reply_none;
  decltype(&fuse_reply_statfs) reply_statfs;
  decltype(&fuse_req_ctx) context;
  decltype(&fuse_reply_err) reply_err;
  decltype(&fuse_reply_entry) reply_entry;
  decltype(&fuse_reply_create) reply_create;
  decltype(&fuse_reply_attr) reply_attr;
  decltype(&fuse_reply_readlink) reply_readlink;
  decltype(&fuse_reply_open) reply_open;
  decltype(&fuse_reply_write) reply_write;
  decltype(&fuse_reply_buf) reply_buf;
  decltype(&fuse_reply_lock) reply_lock;
};

// Null: the library is not installed.
const Libfuse* libfuse();

}  // namespace cli::mount
