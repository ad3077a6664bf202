# The simulated seams of R1, for every test that runs our code over them: DEPS simseams.
hql_library(simseams SOURCES sim_disk.cc sim_env.cc sim_file.cc sim_lane.cc sim_transport.cc DEPS base)

hql_test(sim SOURCES linearizable_test.cc sim_disk_test.cc sim_lane_test.cc sim_transport_test.cc DEPS simseams base)

# Needs a folder that a partial build (HQL_FOLDERS) may leave out.
if(TARGET hql_wal)
  target_sources(test_sim PRIVATE log_on_disk_test.cc)
  target_link_libraries(test_sim PRIVATE hql_wal)
endif()

# The cluster of real nodes over the seams: DEPS simcluster; and the program `sim`.
if(TARGET hql_node)
  hql_library(simcluster SOURCES cluster.cc invariants.cc log_watch.cc losses.cc member_work.cc rot_work.cc shared_client.cc
    shared_listen_client.cc shared_lock_client.cc shared_watch.cc shared_work.cc sim_executor.cc sim_image.cc sim_run.cc sim_writer.cc writer_work.cc DEPS simseams node wal base)
  add_executable(sim sim_main.cc)
  target_link_libraries(sim PRIVATE hql_flags hql_simcluster)
  # The same with planted bugs: the files that have some are compiled once more, and found before those of the libraries.
  add_executable(sim_planted planted_main.cc ${HQL_PLANTED})
  target_compile_definitions(sim_planted PRIVATE HQL_PLANTED_BUGS)
  target_link_libraries(sim_planted PRIVATE hql_flags hql_simcluster)
  hql_together(sim_planted)
  add_test(NAME sim_planted COMMAND sim_planted)
  set_tests_properties(sim_planted PROPERTIES TIMEOUT 900 LABELS simulator PROCESSORS 2)
  # A seed is the same run in every build. With a sanitizer a tenth of them is enough to find memory faults.
  if(HQL_SANITIZE)
    set(seeds 20)
    set(seeds_of_each_mode 5)
  else()
    set(seeds 200)
    set(seeds_of_each_mode 60)
  endif()
  add_test(NAME sim_seeds COMMAND sim --seed 1 --seeds ${seeds})
  add_test(NAME sim_seeds_interval COMMAND sim --seed 1 --seeds ${seeds_of_each_mode} --log-sync interval_200)
  add_test(NAME sim_seeds_copies COMMAND sim --seed 1 --seeds ${seeds_of_each_mode} --log-keep 2000)
  # Members that come and go, and disks that change bytes.
  add_test(NAME sim_seeds_years COMMAND sim --seed 1 --seeds ${seeds_of_each_mode} --log-keep 2000 --spares 2 --rot)
  add_test(NAME sim_seeds_rot COMMAND sim --seed 1 --seeds ${seeds_of_each_mode} --rot)
  set_tests_properties(sim_seeds sim_seeds_copies sim_seeds_interval sim_seeds_rot sim_seeds_years PROPERTIES TIMEOUT 900 LABELS unit PROCESSORS 2)
  set_tests_properties(sim_seeds_years PROPERTIES COST 50)  # the longest: it would run alone at the end
endif()
