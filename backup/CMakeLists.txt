hql_library(backup
  SOURCES catalog.cc cron.cc database_copy.cc entries.cc file_copy.cc folder_store.cc http.cc keys.cc maker.cc manifest.cc moment.cc own_keys.cc packed.cc packed_check.cc
          page_file.cc replay.cc restorer.cc s3_signature.cc s3_store.cc settings.cc shipper.cc source.cc
  DEPS base pages cache node LIBS PkgConfig::ZSTD PkgConfig::SSL PkgConfig::SODIUM)
# libcurl is loaded when it is needed (http.cc): only its header is used.
target_include_directories(hql_backup PRIVATE ${CURL_INCLUDE_DIRS})
hql_compile_quickly(hql_backup)
