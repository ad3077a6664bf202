// No result stems from a commit that failed (R23; ARCHITECTURE 5.3). SQL threads.
//
//   a transaction on pending pages ends with   it waits for them in            if they fail
//   a commit                                   the write of the commit frame   that write fails
//   a commit without changes                   the release of the write lock   the second phase of the commit fails
//   an error or ROLLBACK                       the same                        the statement gets another result (sqlite_fields.h)
//
// The code is always a BUSY code. Where no statement can return it, the next lock call fails once instead.
#pragma once

namespace vfs {

class ShimConnection;

// Before the write lock is released. A COMMIT that has changed rows but no page must fail as any other, if it was overtaken.
void check_unwritten_changes(ShimConnection& connection);
// SQLite releases its write lock, and the transaction has committed nothing.
void confirm_result(ShimConnection& connection);
// For SQLITE_FCNTL_COMMIT_PHASETWO. Returns a SQLite code.
int confirm_empty_commit(ShimConnection& connection);
// Whether SQLite releases its write lock because its commit has failed, and will keep its read lock. No later call tells the VFS.
bool rolls_back_under_reader(const ShimConnection& connection);
// SQLite has pages of a failed commit in its cache. A cursor or blob handle keeps the snapshot open, so nothing may read on.
void stop_open_readers(ShimConnection& connection);

}  // namespace vfs
