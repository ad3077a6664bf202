# node: joins raft, wal, pages, images, executor and transport; the owner of the lanes' order of work.
hql_library(node SOURCES ahead.cc apply_queue.cc bootstrap.cc catchup.cc chain_turns.cc command_batch.cc config.cc config_keys.cc config_file.cc config_text.cc config_value.cc config_variables.cc copy.cc copy_fetch.cc copy_server.cc data_dir.cc databases.cc disk_room.cc door.cc driver.cc execution.cc first_page.cc
                         format1.cc formation.cc formats.cc forward.cc health.cc held_data.cc hello.cc identity.cc inboxes.cc key_values.cc leader_requests.cc leadership.cc lease.cc lease_desk.cc lease_exchange.cc lease_frames.cc ledger.cc lifecycle.cc lives.cc lock_keeper.cc log_budget.cc
                         member_order.cc members.cc membership.cc meta.cc meta_store.cc migration.cc node_calls.cc node_impl.cc node_peers.cc origins.cc page_spool.cc peers.cc proposal.cc
                         read_lease.cc reads.cc recovery.cc rooms.cc scrub.cc shared_file.cc shutdown.cc site.cc statements.cc status_board.cc stuck_writers.cc takeover.cc upkeep.cc
            DEPS base raft wal pages cache kv)
