# Real processes. Sanitized builds preload their runtime into the host programs and switch DEEPBIND off (docs/TESTING.md).
foreach(name three_nodes same_name identity damage interval stuck_writer group_commit full_disk other_users first_reads replacing copies
        members joining node rot years large large_copy many flood write_anywhere turns states read_levels attached fork busy http users rqlite_clients libsql_clients tickets frameworks dashboard hostile_statements hostile_users random_sql backup backup_s3 migrations tls openapi remote upgrade changes)
  hql_python_test(cluster_${name} SCRIPT test_${name}.py LABELS cluster TIMEOUT 900)
endforeach()
hql_python_test(cluster_backup_troubles SCRIPT test_backup_troubles.py LABELS cluster TIMEOUT 900 ARGS half_of_the_newest keys_that_expire wrong_clock)
hql_python_test(cluster_backup_troubles_soak SCRIPT test_backup_troubles.py LABELS soak TIMEOUT 1800 ARGS --soak)
hql_python_test(cluster_backup_soak_sample SCRIPT test_backup_soak.py LABELS cluster TIMEOUT 900)
foreach(name shipping restoring clusters)
  hql_python_test(cluster_backup_${name} SCRIPT test_backup_${name}.py LABELS cluster TIMEOUT 900)
endforeach()
hql_python_test(cluster_backup_full_disk SCRIPT test_backup_troubles.py LABELS cluster ARGS full_disk)
hql_python_test(cluster_s3_requests SCRIPT test_s3_requests.py LABELS cluster TIMEOUT 900)
hql_python_test(cluster_s3_credentials SCRIPT test_s3_credentials.py LABELS cluster TIMEOUT 900)
hql_python_test(cluster_http_files SCRIPT test_http_files.py LABELS cluster memory TIMEOUT 900
  ARGS large_file uploads_that_fail unusual_files only_who_may three_nodes forms_of_copies)
hql_python_test(cluster_http_small_disk SCRIPT test_http_files.py LABELS cluster ARGS small_disk)
hql_python_test(cluster_changes_resume SCRIPT test_changes_resume.py LABELS cluster TIMEOUT 900)
hql_python_test(cluster_query_reuse SCRIPT test_query_reuse.py LABELS cluster memory)
hql_python_test(cluster_space SCRIPT test_space.py LABELS cluster ARGS catch_up_and_compact replay_beside_readers)
hql_python_test(cluster_space_small_disk SCRIPT test_space.py LABELS cluster
  ARGS filled_volume small_follower_replays_a_long_log small_member_under_large_transactions)
hql_python_test(cluster_space_soak SCRIPT test_space.py LABELS soak TIMEOUT 1800 ARGS --soak)
hql_python_test(cluster_held_data SCRIPT test_held_data.py LABELS cluster)
hql_python_test(cluster_json_limits SCRIPT test_json_limits.py LABELS cluster memory)
# Code that no unit test reaches: SQL functions, calls between processes, the end of a process.
foreach(name session hosts exits errors stop_under_calls one_process processes good_guest shared_state function_rules kv)
  hql_python_test(cluster_${name} SCRIPT test_${name}.py LABELS cluster memory TIMEOUT 900)
endforeach()
foreach(name transaction_control visibility schema_changes compact)
  hql_python_test(cluster_${name} SCRIPT test_${name}.py LABELS cluster TIMEOUT 900)
endforeach()
add_executable(flooder flooder.c)
target_link_libraries(flooder PRIVATE hql_flags)
set_tests_properties(cluster_flood cluster_hostile_users PROPERTIES PROCESSORS 2)
# Writers on every node all the time, and the longest: they begin early.
set_tests_properties(cluster_three_nodes PROPERTIES PROCESSORS 2)
set_tests_properties(cluster_three_nodes cluster_identity cluster_damage cluster_dashboard cluster_libsql_clients cluster_frameworks
  PROPERTIES COST 100)

# README.md speaks of build/release: its sessions, and its first command, run there and nowhere else. The demo builds, so nothing else runs
# beside it.
if(CMAKE_BINARY_DIR STREQUAL "${CMAKE_SOURCE_DIR}/build/release")
  hql_python_test(readme_sessions SCRIPT test_readme.py LABELS cluster TIMEOUT 900)
  hql_python_test(readme_demo SCRIPT test_readme.py ARGS demo_without_a_terminal LABELS cluster TIMEOUT 900)
  set_tests_properties(readme_demo PROPERTIES RUN_SERIAL TRUE)
endif()

# The same tests of SQL behaviour once more, with every host attached to its node (attaching.c).
add_library(attaching MODULE attaching.c)
target_compile_definitions(attaching PRIVATE _GNU_SOURCE PROGRAM="${CMAKE_BINARY_DIR}/bin/hiqlite" EXTENSION="${CMAKE_BINARY_DIR}/lib/libhiqlite")
target_compile_options(attaching PRIVATE -Wall -Wextra -Wshadow)
add_dependencies(unit_tests attaching)
# Left out: scenes that pause the node with its host, name the owner's process, or expect an event from it.
hql_python_test(attached_session SCRIPT test_session.py ARGS --attached --without=plain_name_means_the_database LABELS cluster)
hql_python_test(attached_function_rules SCRIPT test_function_rules.py ARGS --attached --without=late_puts_after_many_misses LABELS cluster)
hql_python_test(attached_errors SCRIPT test_errors.py LABELS cluster
  ARGS --attached arguments_of_functions forwarded_sql import_and_export import_under_the_same_name dropped_database)
hql_python_test(attached_migrations SCRIPT test_migrations.py ARGS --attached LABELS cluster)
hql_python_test(attached_hosts SCRIPT test_hosts.py ARGS --attached LABELS cluster)
hql_python_test(attached_errors_soak SCRIPT test_errors.py ARGS --attached --without=second_owner LABELS soak TIMEOUT 900)
hql_python_test(attached_joining_soak SCRIPT test_joining.py ARGS --attached --without=holder_that_was_stopped_is_fenced LABELS soak TIMEOUT 900)
foreach(name function_rules read_levels same_name shared_state)
  hql_python_test(attached_${name}_soak SCRIPT test_${name}.py ARGS --attached LABELS soak TIMEOUT 900)
endforeach()
