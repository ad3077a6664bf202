# In which order tests start, and which ones run side by side. scripts/run_tests.py prints the times behind these lists.

# These start first, in this order, so that no long test runs alone at the end. ctest itself knows no times in a fresh build folder.
set(HQL_LONG_TESTS
  clang_tidy packages_from_source hosts_outside run_applications sqlite_newest packages_languages_compiled packages packages_languages
  cluster_dashboard_outside docs_runbooks sqlite_oldest cluster_libsql_clients_outside cluster_openapi packages_scaling
  run_deployment_life run_presence cluster_first_node
  cluster_space_small_disk cluster_identity cluster_damage cluster_kv cluster_copies docs_examples cluster_good_guest cluster_hiqlite_directory
  cluster_scaling cluster_backup cluster_three_nodes cluster_attached power run_paths run_launcher run_exclusive cluster_busy cluster_handover net
  cluster_turns cluster_space cluster_years cluster_pipeline cluster_replacing cluster_changes cluster_shared_state compat_stored_data
  cluster_full_disk cluster_held_data cluster_errors cluster_remote cluster_write_anywhere cluster_read_levels)

# These compute, as do the unit tests and the simulator. The others mostly wait.
set(HQL_COMPUTING_TESTS
  raft_model cluster_flood cluster_hostile_statements cluster_hostile_users cluster_import_large cluster_large cluster_random_sql cluster_round_trip
  cluster_stop_under_calls faults_three_nodes faults_five_nodes)

include(ProcessorCount)
ProcessorCount(HQL_PROCESSORS)
if(HQL_PROCESSORS EQUAL 0)  # unknown
  set(HQL_PROCESSORS 1)
endif()

# hql_schedule(<test> [label ...]). A computing test locks one processor, so the waiting tests beside it still get their turns. The property
# PROCESSORS would not do: ctest gives each free place to a smaller test, and the computing tests would run last, with nothing beside them.
function(hql_schedule name)
  list(FIND HQL_LONG_TESTS ${name} rank)
  if(rank GREATER -1)
    math(EXPR cost "2000 - ${rank}")
    set_tests_properties(${name} PROPERTIES COST ${cost})
  elseif(name IN_LIST HQL_COMPUTING_TESTS OR "unit" IN_LIST ARGN OR name MATCHES "^sim_")
    # Each command takes the processors in turn for its own tests.
    string(REGEX MATCH "soak|outside" command "${ARGN}")
    set_property(GLOBAL APPEND PROPERTY HQL_SCHEDULED_${command} ${name})
    get_property(scheduled GLOBAL PROPERTY HQL_SCHEDULED_${command})
    list(LENGTH scheduled count)
    math(EXPR processor "${count} % ${HQL_PROCESSORS}")
    set_tests_properties(${name} PROPERTIES COST 3000 RESOURCE_LOCK processor_${processor})
  endif()
endfunction()
