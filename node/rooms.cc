// Joins the parts of a node.
#include "node/rooms.h"

#include <utility>

namespace node {
namespace {

Driver::Hooks noting_entries(Driver::Hooks hooks, Rooms& rooms) {
  hooks.appended = [&rooms, next = std::move(hooks.appended)](const std::vector<base::Entry>& entries) {
    rooms.chain_room.appended(entries);
    next(entries);
  };
  return hooks;
}

}  // namespace

Rooms::Rooms(Site& site, Hub& hub, DataDir& dir, Meta known, const Outside& outside, Driver::Hooks hooks)
    : disk_room(*site.parts.env, *site.parts.loop, *site.parts.maintenance, site.config.data_dir),
      driver(*site.parts.env, *site.parts.loop, *site.parts.log, *dir.opened.log, site.config.sync_interval(),
             noting_entries(std::move(hooks), *this)),
      meta(site, hub, driver, *dir.meta_file, std::move(known), dir.format),
      bootstrap(bootstrap_options(site, meta.get(), dir.opened.recovered, dir.held)),
      peers(site, driver, meta, bootstrap, outside.transport),
      members(site, hub, driver, bootstrap, meta, peers),
      formats(site, hub, driver, meta, peers, members),
      formation(site, hub, driver, meta, bootstrap, peers, members, dir.opened),
      databases(site, hub, driver, disk_room, outside.images),
      reads(site, hub, driver, databases),
      lease_time(site, driver, meta, peers, databases),
      acknowledgements(site, driver, peers, databases, lease_time),
      lease_holders(site, driver, meta, peers, databases, reads, acknowledgements, lease_time),
      read_lease(site, hub, driver, peers, databases, reads, lease_holders, lease_time),
      freshness(site, driver, databases, reads, read_lease),
      statements(site, hub, driver, peers, databases, reads, outside.executors),
      leadership(site, driver, bootstrap, members, databases, statements),
      chain_room(site, driver, peers, databases, disk_room, dir.opened.recovered, [this] { catchup.needed(); }),
      chain_pace(site, driver, peers, databases),
      staging(site, driver, databases, chain_room,
              [this](base::DatabaseId db, std::uint32_t parts) { chain_pace.report(db, parts); }),
      lease_exchange(site, driver, peers, databases, statements, chain_pace, chain_room),
      chain_turns(site, databases, chain_room, lease_exchange),
      leader_requests(site, hub, driver, peers, members, databases, lease_exchange),
      scaling(site, driver, peers, leader_requests),
      renewals(site, hub, driver, peers, databases, statements),
      locks(site, databases, reads, statements, renewals),
      inboxes(site, databases),
      key_values(site, peers, members),
      stuck_writers(site, driver, databases, statements),
      takeover(site, hub, driver, meta, bootstrap, peers, members, formation, databases),
      older_cluster(site, hub, driver, bootstrap, peers, members, databases, key_values),
      shared_file(site),
      copies(site, driver, meta, peers, members, databases),
      catchup(site, hub, driver, meta, peers, members, formation, databases, statements, locks, inboxes, shared_file),
      scrub(site, driver, meta, databases, copies),
      log_budget(site, driver, peers, databases),
      upkeep(site, hub, driver, meta, members, databases, reads, shared_file, copies, log_budget, chain_room,
             *dir.opened.log),
      shutdown(site, hub, driver, databases, statements, lease_exchange, locks, upkeep, *dir.opened.log),
      health(site, driver, databases, reads, statements),
      pending(site, peers, members, databases),
      lookups(site, hub, members, databases, reads, health, pending),
      board(site, driver, disk_room, bootstrap, peers, members, databases, statements, catchup, copies, health, pending,
            read_lease, *dir.opened.log) {}

}  // namespace node
