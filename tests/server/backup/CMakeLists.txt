hql_test(backup SOURCES catalog_test.cc cron_test.cc entries_test.cc packed_test.cc s3_test.cc signature_test.cc stored_log_test.cc DEPS backup)
hql_python_test(foreign_files SCRIPT foreign_files_test.py LABELS cluster ARGS backup_folder data_directory)
hql_python_test(foreign_objects SCRIPT foreign_files_test.py LABELS cluster outside ARGS bucket)
