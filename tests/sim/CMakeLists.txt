# The simulated seams of R1, for every test that runs our code over them: DEPS simseams.
hql_library(simseams SOURCES seams/sim_disk.cc seams/sim_env.cc seams/sim_file.cc seams/sim_lane.cc seams/sim_transport.cc DEPS base)

hql_test(sim SOURCES linearizable_test.cc seams/sim_disk_test.cc seams/sim_lane_test.cc seams/sim_transport_test.cc DEPS simseams base)

# Needs a folder that a partial build (HQL_FOLDERS) may leave out.
if(TARGET hql_wal)
  target_sources(test_sim PRIVATE seams/log_on_disk_test.cc)
  target_link_libraries(test_sim PRIVATE hql_wal)
endif()

# The cluster of real nodes over the seams: DEPS simcluster; and the program `sim`.
if(TARGET hql_node)
  set(HQL_COLD tests/sim/)  # -O2 takes longer to compile than it saves in the tests
  hql_library(simcluster SOURCES brief/brief_faults.cc brief/brief_run.cc shared/singleton_work.cc
    cluster.cc invariants.cc lease_watch.cc log_watch.cc losses.cc member_work.cc pipeline_work.cc rare_work.cc
    reader_work.cc rot_work.cc shared/shared_client.cc shared/shared_listen_client.cc shared/shared_lock_client.cc shared/shared_watch.cc
    shared/shared_work.cc sim_executor.cc sim_image.cc sim_kinds.cc sim_old_library.cc sim_run.cc sim_turns.cc sim_writer.cc writer_work.cc DEPS
    simseams node vfs wal base)
  add_executable(sim sim_main.cc)
  target_link_libraries(sim PRIVATE hql_flags hql_simcluster)
  # The same with planted bugs: the files that have some are compiled once more, and found before those of the libraries.
  add_executable(sim_planted planted_main.cc ${HQL_PLANTED})
  target_compile_definitions(sim_planted PRIVATE HQL_PLANTED_BUGS)
  target_link_libraries(sim_planted PRIVATE hql_flags hql_simcluster)
  hql_together(sim_planted)
  hql_add_test(sim_planted COMMAND $<TARGET_FILE:sim_planted> LABELS soak)
  foreach(bug answer_before_sync lease_given_to_two absent_too_early fence_ignored log_is_kept successor_outlives_failure
      begins_on_barrier released_lease_stays returned_lease_stays no_drift_margin new_leader_no_wait new_leader_waits_default
      reader_waits_for_log)
    hql_add_test(sim_planted_${bug} COMMAND $<TARGET_FILE:sim_planted> ${bug} LABELS simulator slow gate)
  endforeach()

  # sim_seeds(<name> <thousands of tasks> <seeds of scripts/soak> [options of sim]). The cost of a seed changes with each change
  # of the nodes, so CI has a budget of tasks. A seed is the same run in every build, so a sanitizer gets one.
  function(sim_seeds name tasks seeds_of_soak)
    set(search --seeds 100 --tasks ${tasks}000)
    set(labels unit slow gate)
    if(HQL_SANITIZE)
      set(search --seeds 1)
      math(EXPR seeds_of_soak "${seeds_of_soak} / 20")
      if(NOT name MATCHES "five_nodes|years")  # these have the longest seeds, and only enlarge or combine other modes
        set(labels unit)
      endif()
    endif()
    hql_add_test(${name} COMMAND $<TARGET_FILE:sim> --seed 1 ${search} ${ARGN} LABELS ${labels})
    set_tests_properties(${name} PROPERTIES COST 10)
    hql_add_test(${name}_soak COMMAND $<TARGET_FILE:sim> --seed 1 --seeds ${seeds_of_soak} ${ARGN} LABELS soak)
  endfunction()
  if(NOT HQL_SANITIZE)
    hql_add_test(sim_seeds_short COMMAND $<TARGET_FILE:sim> --seed 1 --seeds 3 LABELS unit)
  endif()
  sim_seeds(sim_seeds 750 300)
  sim_seeds(sim_seeds_five_nodes 200 60 --nodes 5)
  sim_seeds(sim_seeds_old_libraries 300 100 --old-libraries)
  sim_seeds(sim_seeds_interval 350 60 --log-sync interval_200)
  sim_seeds(sim_seeds_copies 250 60 --log-keep 2000)
  sim_seeds(sim_seeds_readers 350 100 --steps 5 --storm 60)
  sim_seeds(sim_seeds_readers_five_nodes 200 40 --steps 5 --storm 60 --nodes 5 --spares 1)
  sim_seeds(sim_seeds_long_leases 200 100 --steps 2 --storm 60 --spares 1 --read-lease 1000)
  sim_seeds(sim_seeds_brief 600 1000 --brief)
  # Members that come and go, and disks that change bytes.
  sim_seeds(sim_seeds_members 150 60 --spares 2)
  sim_seeds(sim_seeds_years 300 60 --log-keep 2000 --spares 2 --rot)
  sim_seeds(sim_seeds_rot 300 60 --rot)
endif()
