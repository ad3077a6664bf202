hql_library(backup
  SOURCES
    alarms.cc cluster_data.cc cron.cc duty.cc file_copy.cc keys.cc packed.cc settings.cc source.cc target.cc work_folder.cc workers.cc
    full/database_copy.cc full/digest.cc full/maker.cc full/page_file.cc full/upload.cc
    log/clock_marks.cc log/compactor.cc log/coverage.cc log/entries.cc log/own_history.cc log/shipper.cc
    restore/hiqlite_backup.cc restore/hiqlite_source.cc restore/replay.cc restore/restore_plan.cc restore/restorer.cc
    s3/s3_client.cc s3/s3_credential_source.cc s3/s3_credentials.cc s3/s3_range.cc s3/s3_settings.cc s3/s3_signature.cc s3/s3_stale_uploads.cc
    s3/s3_store.cc s3/s3_upload.cc s3/s3_xml.cc
    store/catalog.cc store/download.cc store/folder_store.cc store/inventory.cc store/listing.cc store/manifest.cc store/own_keys.cc
    store/retention.cc store/succession.cc
  DEPS base pages cache net node LIBS PkgConfig::ZSTD PkgConfig::SSL PkgConfig::SODIUM)
