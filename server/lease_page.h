// The content of <data_dir>/writers (server/mark.h): a vfs::LeasePage that the owner of a node writes and attached
// processes read. With it a transaction of an attached process begins without a question to the owner, as long as its
// database is current.
//
// The owner fills the page when an attached process first asks. Nothing in it has to survive a restart. Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/mutex.h"
#include "base/result.h"
#include "net/local/local_client.h"
#include "vfs/gate.h"

namespace server {

// For the owner. The mapping ends with the last pointer. kIo: the file cannot be created or mapped.
base::Result<std::shared_ptr<vfs::LeasePage>> create_lease_page(const std::string& data_dir);

// vfs::Gate::is_current() and when_current() of an attached process.
class OwnersLease {
 public:
  explicit OwnersLease(std::string data_dir) : data_dir_(std::move(data_dir)) {}

  [[nodiscard]] bool is_current(base::DatabaseId db) const;
  // Also returns when the owner does not answer, because reads go on without it.
  void catch_up(base::DatabaseId db);

 private:
  base::Result<base::Bytes> ask_owner(base::DatabaseId db);

  const std::string data_dir_;
  std::atomic<const vfs::LeasePage*> page_{nullptr};  // of mapping_
  std::atomic<base::Micros> quiet_until_{0};          // the owner has not answered: nobody asks before this time
  base::Mutex mutex_;
  std::shared_ptr<vfs::LeasePage> mapping_ GUARDED_BY(mutex_);  // read-only; set once
  std::unique_ptr<net::LocalClient> idle_ GUARDED_BY(mutex_);
};

}  // namespace server
