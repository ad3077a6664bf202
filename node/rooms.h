// Rooms: the parts of an attached node, each with a state of its own. A part uses those above it here, and tells the rest through the Hub.
#pragma once

#include "node/apply/databases.h"
#include "node/apply/lookups.h"
#include "node/apply/reads.h"
#include "node/apply/staging.h"
#include "node/cluster/bootstrap.h"
#include "node/cluster/formation.h"
#include "node/cluster/formats.h"
#include "node/cluster/leader_requests.h"
#include "node/cluster/leadership.h"
#include "node/cluster/members.h"
#include "node/cluster/older_cluster.h"
#include "node/cluster/peers.h"
#include "node/cluster/scaling.h"
#include "node/cluster/takeover.h"
#include "node/driver.h"
#include "node/forward/statements.h"
#include "node/health.h"
#include "node/hub.h"
#include "node/inboxes.h"
#include "node/key_values.h"
#include "node/lock_keeper.h"
#include "node/read/freshness.h"
#include "node/session/renewals.h"
#include "node/shutdown.h"
#include "node/site.h"
#include "node/snapshot/catchup.h"
#include "node/snapshot/copy_server.h"
#include "node/status_board.h"
#include "node/storage/data_dir.h"
#include "node/storage/disk_room.h"
#include "node/storage/log_budget.h"
#include "node/storage/meta_store.h"
#include "node/storage/scrub.h"
#include "node/storage/shared_file.h"
#include "node/storage/upkeep.h"
#include "node/write/chain_room.h"
#include "node/write/chain_turns.h"
#include "node/write/lease_exchange.h"
#include "node/write/stuck_writers.h"

namespace node {

struct Rooms {
  // What the node that is attached is given (Node::attach()).
  struct Outside {
    pages::ImageFactory& images;
    ExecutorFactory& executors;
    base::Transport* transport;  // null: a node alone
  };
  Rooms(Site& site, Hub& hub, DataDir& dir, Meta known, const Outside& outside, Driver::Hooks hooks);

  DiskRoom disk_room;
  Driver driver;
  MetaStore meta;
  Bootstrap bootstrap;
  Peers peers;
  Members members;
  Formats formats;
  Formation formation;
  Databases databases;
  Reads reads;
  LeaseTime lease_time;
  Acknowledgements acknowledgements;
  LeaseHolders lease_holders;
  ReadLease read_lease;
  Freshness freshness;
  Statements statements;
  Leadership leadership;
  ChainRoom chain_room;
  ChainPace chain_pace;
  Staging staging;
  LeaseExchange lease_exchange;
  ChainTurns chain_turns;
  LeaderRequests leader_requests;
  Scaling scaling;
  Renewals renewals;
  LockKeeper locks;
  Inboxes inboxes;
  KeyValues key_values;
  StuckWriters stuck_writers;
  Takeover takeover;
  OlderCluster older_cluster;
  SharedFile shared_file;
  CopyServer copies;
  Catchup catchup;
  Scrub scrub;
  LogBudget log_budget;
  Upkeep upkeep;
  Shutdown shutdown;
  Health health;
  PendingData pending;
  Lookups lookups;
  StatusBoard board;
};

}  // namespace node
