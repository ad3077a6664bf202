// How the command line passes --timeout to hql_migrate() and hql_import() of the extension that it loads.
#pragma once

namespace ext {

// Milliseconds to wait for the write lock. It is no URI parameter, because a connection in memory keeps none.
inline constexpr char kLockWaitVariable[] = "HIQLITE_LOCK_WAIT_MS";

}  // namespace ext
