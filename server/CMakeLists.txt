# A node with its real parts, and all that it offers. The layers inside this folder: ARCHITECTURE 3.
hql_library(server
  SOURCES
    api_server.cc mark.cc new_owner.cc owned_node.cc ownership.cc
    activity/activity_routes.cc activity/attached_board.cc activity/cluster_activity.cc activity/node_activity.cc activity/rows.cc
    activity/process_state.cc activity/slow_log.cc api_server_routes.cc
    audit/calls.cc audit/entry.cc audit/file.cc audit/limiter.cc audit/log.cc audit/members.cc audit/record.cc audit/requests.cc
    service/answers.cc service/attached_wal_writers.cc service/attached_writers.cc service/find_commit.cc
    service/kv_put.cc service/remote_service.cc service/service.cc
    service/shared_service.cc service/status_json.cc
    service/backup/backup_restores.cc service/backup/backup_schedule.cc service/backup/backup_site.cc service/backup/backup_verify.cc
    service/backup/backups.cc service/backup/backups_calls.cc service/backup/backups_clock.cc service/backup/backups_full.cc
    service/backup/backups_stop.cc
    service/backup/backup_routes.cc service/backup/backups_status.cc service/backup/cluster_restore.cc service/backup/hiqlite_takeover.cc
    start/certificates.cc start/data_dir_access.cc start/data_dir_lock.cc start/data_dir_place.cc start/find_config.cc start/inputs.cc
    cluster/backup_watch.cc cluster/blank_guard.cc cluster/cluster_entry.cc cluster/settings.cc cluster/settings_keeper.cc cluster/steward.cc
    join/address_book.cc join/call_service.cc join/hint.cc join/token.cc join/token_keeper.cc
    service/backup/live_backups.cc start/live_secrets.cc start/saved_settings.cc
    start/config_line.cc start/home_path.cc start/launcher_variables.cc start/protection.cc
    start/hiqlite_data.cc start/own_name.cc start/rehearsal.cc start/secrets.cc start/start_room.cc
  DEPS api client changes http backup exec node net vfs wal raft pages cache base build_commit)

add_subdirectory(api)
add_subdirectory(changes)
add_subdirectory(http)
add_subdirectory(sql)
add_subdirectory(backup)
