hql_test(base
  SOURCES bytes_test.cc checksum_test.cc code_test.cc descriptors_test.cc fault_test.cc gathering_test.cc json_test.cc log_test.cc posix_env_test.cc
    output_test.cc random_test.cc thread_lane_test.cc future_test.cc utc_time_test.cc text_forms_test.cc error_text_test.cc
  DEPS base)
