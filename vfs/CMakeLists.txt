# The SQLite side: the image of each database (vfs/image/database.h), and
# the VFS `hiqlite` in front of it. Includes only pages/ and base/.
hql_library(vfs
  SOURCES
    shim.cc sqlite_api.cc
    activity/activity.cc activity/board.cc activity/cancelled_statement.cc activity/client.cc activity/database_holders.cc
    activity/served_statement.cc activity/slot.cc activity/work_meter.cc
    image/backfill.cc image/checkpoint.cc image/database_digest.cc image/database_impl.cc
    image/database_pipeline.cc image/database_view.cc image/database_writer.cc image/held_file.cc
    image/images.cc image/internal_vfs.cc image/keeper.cc image/lock_file.cc image/open_files.cc image/page_view.cc image/publish.cc image/recovery.cc
    image/rest.cc image/rot.cc image/sync_point.cc image/wal_index.cc image/wal_room.cc image/wal_writer.cc image/writeback.cc
    large/checkpoint_steps.cc large/stage.cc
    lock/busy_wait.cc lock/connection_lock.cc lock/early_holders.cc old_library/access.cc
    mapped/empty_file.cc mapped/handle_files.cc mapped/mapped_open.cc mapped/mappings.cc mapped/path_record.cc mapped/pattern.cc mapped/placeholder.cc
    mapped/record_lines.cc
    pipeline/group.cc pipeline/invariants.cc pipeline/pipeline.cc pipeline/pipeline_lock.cc pipeline/write_lock.cc
    process/attached_database.cc process/attached_node.cc process/child_file.cc process/fork.cc process/inherited_file.cc
    process/launcher_fence.cc process/moved_file.cc
    repair/file_ids.cc repair/file_repair.cc repair/file_stamp.cc repair/own_files.cc repair/received_file.cc
    repair/retired_file.cc
    shim/capture.cc shim/chain_writer.cc shim/connection_table.cc shim/failed_commit.cc shim/first_pragmas.cc
    shim/held_commit.cc shim/interrupt.cc shim/last_error.cc
    shim/names.cc shim/open_check.cc shim/open_file.cc shim/other_databases.cc shim/postponed_commit.cc
    shim/read_level.cc read_level.cc
    shim/refusals.cc shim/replay.cc shim/running_statement.cc shim/shim_connection.cc shim/shim_file.cc
    shim/sqlite_fields.cc shim/wal_file.cc shim/user_checkpoint.cc
    snapshot/call_finder.cc snapshot/confirmation.cc snapshot/guard.cc snapshot/private_wal.cc snapshot/read_pin.cc
    snapshot/self_contained.cc snapshot/snapshot.cc snapshot/write_guess.cc
  DEPS pages base)
