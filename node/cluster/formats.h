// Formats: which format the cluster uses. Nodes announce the newest format that they understand. The leader raises the cluster's format, by a
// configuration entry, when every member is connected and understands it. Loop lane. docs/internals/formats.md, "Format numbers".
//
// Code that writes something of format N asks first whether MetaStore::format() is N or more.
#pragma once

#include "base/format.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/hub.h"
#include "node/storage/meta_store.h"

namespace node {

class Formats {
 public:
  Formats(Site& site, Hub& hub, Driver& driver, MetaStore& meta, Peers& peers, const Members& members)
      : site_(site), hub_(hub), driver_(driver), meta_(meta), peers_(peers), members_(members) {}

  void on_announcement(const Peer& from, const Frame& frame);
  // Adopts the format of the latest committed configuration. False: this node does not understand it, and has stopped.
  bool adopt();
  // Disconnects nodes that are too old. The leader raises the format if it can.
  void tick();
  void raise();

 private:
  void disconnect_too_old();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  MetaStore& meta_;
  Peers& peers_;
  const Members& members_;
  bool warned_ = false;  // of a format_max that comes too late
};

}  // namespace node
