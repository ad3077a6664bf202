# Parts of the node alone, and whole nodes over the simulated seams.
hql_test(node
  SOURCES
    apply_queue_test.cc bootstrap_test.cc catchup_test.cc claims_test.cc commit_hint_test.cc data_dir_test.cc databases_test.cc driver_test.cc
    earlier_commands_test.cc
    embedded_test.cc execution_test.cc failover_test.cc first_start_test.cc formats_test.cc forward_test.cc golden_test.cc health_test.cc interval_test.cc
    lease_desk_test.cc lease_test.cc ledger_test.cc lives_test.cc lock_keeper_test.cc membership_test.cc meta_test.cc pipeline_test.cc rare_cases_test.cc
    read_lease_test.cc sessions_test.cc shared_limits_test.cc sim_test.cc slow_syncs_test.cc stuck_writer_test.cc transfer_test.cc turns_test.cc
    loop_watch_test.cc shared_entries_test.cc large/staging_test.cc time/ttl_test.cc writes_test.cc ../wal/disk_env.cc
  DEPS simcluster node base
  SLOW Bootstrap.RandomSchedules_ DataDirTest.AnyPartsLost SnapshotInstall.CrashAtAnyDiskOperation_
    SnapshotInstall.DatabaseDroppedInsideAChain_
  LARGE CachesAtTheLimit.EveryNode_ Claims.SecondFailover Embedded.CrashesOfEveryKind_ Interval.WholeHouseLosesPower_ Simulator.SameSeed_
    Sessions.RandomFaults SlowSyncs.LeaderLost_ StuckWriter.FollowerWithAFailingDisk_)
set_tests_properties(node PROPERTIES COST 40)
target_compile_definitions(test_node PRIVATE HQL_GOLDEN_DIR="tests/node/golden")
