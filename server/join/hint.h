// Hints: the members of a cluster tell a blank machine at a member's address where they are (ARCHITECTURE 6.2). Blocking; one thread.
//
//   member   connects, and stays silent      a node takes that for a port scan, and says nothing
//   machine  "hiqlite blank\n"
//   member   "<host>:<port>,<host>:<port>\n"   or "node\n" from a node of the same machine, which needs the port
//
// Anybody can send a hint. So a machine only shows its token there, or refrains from forming a cluster. A node with data never listens for one.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "net/address.h"

namespace server {

// Returns whether a blank machine has taken it.
bool send_hint(const net::Address& to, const std::vector<net::Address>& members);

// Before a node listens at "host:port": a process of this machine that waits for a hint there gives way.
void reclaim_port(const std::string& listen);

class HintListener {
 public:
  // Errors: those of net::open_listener().
  static base::Result<std::unique_ptr<HintListener>> open(const net::Address& address);
  ~HintListener();
  HintListener(const HintListener&) = delete;
  HintListener& operator=(const HintListener&) = delete;

  // The members of the next hint. Empty: none came by `deadline`.
  [[nodiscard]] std::vector<net::Address> wait(base::Micros deadline);
  // False: a node of this machine has reclaimed the port.
  [[nodiscard]] bool is_open() const { return fd_ >= 0; }

 private:
  explicit HintListener(int fd) : fd_(fd) {}
  int fd_;
};

// <data_dir>/server.listed: a hint has come, so no node starts here without a token. The file holds the members.
std::string listed_mark_path(const std::string& data_dir);
base::Status mark_listed(const std::string& data_dir, const std::vector<net::Address>& members);
// kConfig: that file is there; the message names the remedies.
base::Status check_not_listed(const std::string& data_dir);

}  // namespace server
