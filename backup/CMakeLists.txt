hql_library(backup
  SOURCES
    alarms.cc catalog.cc clock_marks.cc cluster_data.cc compactor.cc coverage.cc cron.cc database_copy.cc digest.cc download.cc entries.cc
    file_copy.cc folder_store.cc inventory.cc keys.cc listing.cc maker.cc manifest.cc own_history.cc own_keys.cc packed.cc page_file.cc replay.cc
    restore_plan.cc restorer.cc retention.cc s3_client.cc s3_credential_source.cc s3_credentials.cc s3_range.cc s3_signature.cc s3_stale_uploads.cc
    s3_store.cc s3_upload.cc s3_xml.cc settings.cc shipper.cc source.cc succession.cc target.cc upload.cc work_folder.cc workers.cc
  DEPS base pages cache net node LIBS PkgConfig::ZSTD PkgConfig::SSL PkgConfig::SODIUM)
hql_compile_quickly(hql_backup)
