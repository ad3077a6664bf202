# The SQLite side: the image of each database (vfs/database.h), and
# the VFS `hiqlite` in front of it. Includes only pages/ and base/.
hql_library(vfs
  SOURCES
    sqlite_api.cc
    # the image
    checkpoint.cc database_impl.cc database_writer.cc database_view.cc database_digest.cc held_file.cc images.cc internal_vfs.cc keeper.cc lock_file.cc open_files.cc page_view.cc publish.cc rest.cc rot.cc recovery.cc sync_point.cc wal_index.cc wal_room.cc wal_writer.cc writeback.cc
    # the shim
    attached_database.cc attached_node.cc capture.cc chain_writer.cc child_file.cc connection_table.cc default_names.cc fork.cc held_commit.cc interrupt.cc last_error.cc mapped_index.cc names.cc open_check.cc open_file.cc
    read_level.cc read_level_name.cc read_turn.cc
    rechecksum.cc refusals.cc
    shim.cc shim_connection.cc shim_file.cc wal_file.cc writer_lock.cc writer_queue.cc
  DEPS pages base)
