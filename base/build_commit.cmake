# The library hql_build_commit (build_commit.h). Every build looks for the commit. Only a new answer compiles this one file and links its users.
set(definition ${CMAKE_CURRENT_BINARY_DIR}/build_commit.cc)
add_custom_target(hql_find_commit COMMAND ${HQL_PYTHON} -B ${CMAKE_SOURCE_DIR}/scripts/source_commit.py ${definition}
  BYPRODUCTS ${definition} COMMENT "Finding the commit" VERBATIM)
add_library(hql_build_commit STATIC ${definition})
add_dependencies(hql_build_commit hql_find_commit)
target_link_libraries(hql_build_commit PRIVATE hql_flags)
