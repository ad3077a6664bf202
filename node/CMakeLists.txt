# node: joins raft, wal, pages, images, executor and transport; the owner of the lanes' order of work.
hql_library(node
  SOURCES
    driver.cc health.cc inboxes.cc key_values.cc lifecycle.cc lock_keeper.cc node_calls.cc node_impl.cc node_peers.cc rooms.cc shutdown.cc site.cc
    status_board.cc
    apply/apply_queue.cc apply/databases.cc apply/install.cc apply/ledger.cc apply/lookups.cc apply/pending_data.cc apply/reads.cc
    apply/staging.cc
    cluster/bootstrap.cc cluster/formation.cc cluster/formats.cc cluster/hello.cc cluster/leader_requests.cc cluster/leadership.cc cluster/lives.cc
    cluster/member_order.cc cluster/members.cc cluster/membership.cc cluster/older_cluster.cc cluster/peers.cc cluster/scaling.cc
    cluster/standing.cc cluster/takeover.cc
    config/config.cc config/config_file.cc config/config_keys.cc config/config_text.cc config/config_value.cc config/config_variables.cc
    config/config_doubts.cc config/hiqlite_keys.cc
    forward/command_batch.cc forward/earlier_commands.cc forward/execution.cc forward/execution_activity.cc
    forward/first_page.cc forward/forward.cc forward/statements.cc
    read/acknowledgements.cc read/freshness.cc read/lease_holders.cc read/lease_message.cc read/lease_time.cc read/read_lease.cc
    session/deferred_renewals.cc session/renewal_message.cc session/renewals.cc session/time_entries.cc
    snapshot/catchup.cc snapshot/copy.cc snapshot/copy_fetch.cc snapshot/copy_link.cc snapshot/copy_server.cc
    snapshot/database_fetch.cc snapshot/page_spool.cc
    storage/ahead.cc storage/data_dir.cc storage/disk_room.cc storage/format1.cc storage/held_data.cc storage/identity.cc storage/log_budget.cc
    storage/listed.cc storage/own_files.cc
    storage/meta.cc storage/meta_store.cc storage/migration.cc storage/recovery.cc storage/scrub.cc storage/shared_file.cc storage/upkeep.cc
    write/chain_turns.cc write/lease.cc write/lease_desk.cc write/lease_exchange.cc write/lease_frames.cc write/origins.cc write/proposal.cc
    write/chain_pace.cc write/chain_room.cc write/migration_hold.cc write/stuck_writers.cc
  DEPS base raft wal pages cache kv)
