# What tests of several folders share.
add_library(hql_support STATIC checkout.cc scale.cc)
set_source_files_properties(checkout.cc PROPERTIES COMPILE_DEFINITIONS HQL_CHECKOUT="${CMAKE_SOURCE_DIR}" SKIP_PRECOMPILE_HEADERS ON)
target_link_libraries(hql_support PUBLIC hql_flags GTest::gtest)
set_target_properties(hql_support PROPERTIES HQL_TEST_CODE ON)
if(CMAKE_CXX_FLAGS MATCHES "-O2")
  target_compile_options(hql_support PUBLIC -g0)  # compiles faster; a failed assertion names its line anyway
endif()
hql_common_headers(hql_support hql_support <gtest/gtest.h>)

if(HQL_SANITIZE STREQUAL "thread")
  add_library(hql_visible_close SHARED visible_close.cc)  # without the flags of the others: it is preloaded
  target_link_libraries(hql_support PUBLIC hql_visible_close)
endif()
