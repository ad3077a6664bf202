// Rooms: the parts of an attached node, each with a state of its own. A part uses those above it here, and tells the rest through the Hub.
#pragma once

#include "node/bootstrap.h"
#include "node/catchup.h"
#include "node/chain_turns.h"
#include "node/copy_server.h"
#include "node/data_dir.h"
#include "node/databases.h"
#include "node/disk_room.h"
#include "node/driver.h"
#include "node/formation.h"
#include "node/formats.h"
#include "node/health.h"
#include "node/hub.h"
#include "node/inboxes.h"
#include "node/key_values.h"
#include "node/leader_requests.h"
#include "node/leadership.h"
#include "node/lease_exchange.h"
#include "node/lock_keeper.h"
#include "node/log_budget.h"
#include "node/members.h"
#include "node/meta_store.h"
#include "node/peers.h"
#include "node/read_lease.h"
#include "node/reads.h"
#include "node/scrub.h"
#include "node/shared_file.h"
#include "node/shutdown.h"
#include "node/site.h"
#include "node/statements.h"
#include "node/status_board.h"
#include "node/stuck_writers.h"
#include "node/takeover.h"
#include "node/upkeep.h"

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
  ReadLease read_lease;
  Statements statements;
  Leadership leadership;
  LeaseExchange lease_exchange;
  ChainTurns chain_turns;
  LeaderRequests leader_requests;
  LockKeeper locks;
  Inboxes inboxes;
  KeyValues key_values;
  StuckWriters stuck_writers;
  Takeover takeover;
  SharedFile shared_file;
  CopyServer copies;
  Catchup catchup;
  Scrub scrub;
  LogBudget log_budget;
  Upkeep upkeep;
  Shutdown shutdown;
  Health health;
  StatusBoard board;
};

}  // namespace node
