hql_test(backup SOURCES catalog_test.cc cron_test.cc entries_test.cc packed_test.cc s3_test.cc signature_test.cc stored_log_test.cc DEPS backup)
