# A node without a log, for the tests of what runs SQL on one.
hql_test_library(shim_world SOURCES shim_world.cc DEPS vfs pages base LIBS PkgConfig::SQLITE)

# These repeat what smaller cases do between threads, at sizes that take the thread sanitizer minutes.
if(HQL_SANITIZE STREQUAL "thread")
  set(large PowerCut.AtEachStageOfAWalRestart_ Recovery.TornUnsyncedTail_ ShimChain.LeaderChangesOnce_ ShimPrivateWal.SpillsBeyondMemory
            ShimWrite.TransactionBeyondTheImageMemory_ WalIndex.ThousandsOfFrames_)
endif()
hql_test(vfs
  SOURCES
    sqlite_setup.cc
    # the image
    disk_spy.cc image_checkpoint_test.cc image_factory_test.cc image_fixture.cc image_history.cc image_keeper_test.cc large/image_test.cc
    image_power_cut_test.cc image_publish_test.cc image_recovery_test.cc image_rest_test.cc image_view_test.cc image_wal_index_test.cc image_writer_test.cc
    # the shim
    child_file_test.cc shim_chain_test.cc shim_contention_test.cc shim_interrupt_test.cc shim_methods_test.cc shim_open_test.cc shim_outcome_test.cc shim_parts_test.cc shim_refusal_test.cc
    shim_attach_test.cc shim_failed_commit_test.cc shim_postponed_test.cc shim_restart_test.cc shim_snapshot_test.cc shim_write_test.cc wal_room_test.cc
    shim_mmap_test.cc shim_wait_test.cc
    # the pipeline
    pipeline/group_test.cc pipeline/guard_test.cc pipeline/private_wal_test.cc pipeline/scene.cc pipeline/stress_test.cc pipeline/successor_test.cc
    pipeline/write_lock_test.cc pipeline/call_finder_test.cc pipeline/early_holders_test.cc pipeline/write_guess_test.cc pipeline/self_contained_test.cc
  DEPS shim_world vfs pages base
  LIBS PkgConfig::SQLITE
  SLOW FreshDatabase.View_WhileTransactions OwnerDied.LockedThroughout_ PowerCut.AtEachStageOfAWalRestart_ Recovery.TornUnsyncedTail_
    ShimContention.OverdueInTheMiddle ShimRandom.Workload ShimStress.RandomFailures_ WalIndex.ThousandsOfFrames_ ShimSuccessor.EveryAnswer_
  LARGE Recovery.LargeFileAsItWasClosed_ ShimCallFinder.RandomSchemas_ ShimChain.MoreThanTheWalMayHave_ ${large})
set_tests_properties(vfs PROPERTIES COST 60)

# test_other_sqlite.py runs the same binary with other versions of SQLite, which other_sqlite.c makes loadable.
