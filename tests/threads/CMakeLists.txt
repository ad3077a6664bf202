# Scenes with real processes for the thread sanitizer. races.py fails them on a report of any process.
if(NOT HQL_SANITIZE STREQUAL "thread")
  return()
endif()

function(hql_threads_test name)
  hql_python_test(threads_${name} SCRIPT races.py ARGS ${ARGN} LABELS cluster)
endfunction()

set(cluster ${CMAKE_SOURCE_DIR}/tests/cluster)
hql_threads_test(http ${CMAKE_CURRENT_SOURCE_DIR}/test_http.py)
hql_threads_test(interrupter ${CMAKE_SOURCE_DIR}/tests/hosts/test_omitted_routines.py outcomes_near_the_limit_are_true
                 stop_ends_statements_and_the_thread)
hql_threads_test(backup ${cluster}/backup/test_backup.py backup_under_load any_second)
hql_threads_test(changes ${cluster}/api/test_changes.py other_node_after_the_leader_was_killed webhook_of_one_node_that_is_killed)
hql_threads_test(session ${cluster}/sql/test_session.py)
hql_threads_test(three_nodes ${cluster}/members/test_three_nodes.py)
hql_python_test(threads_canary SCRIPT test_canary.py LABELS cluster)
