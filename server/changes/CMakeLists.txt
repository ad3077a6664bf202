hql_library(changes
  SOURCES
    btree.cc differ.cc event.cc feed.cc feeds.cc followed.cc log_reading.cc log_ruler.cc page_map.cc record.cc row_changes.cc schema.cc shadow.cc
    event_msgpack.cc
    standby.cc webhook.cc webhook_place.cc
  DEPS base msgpack pages cache node exec backup vfs LIBS PkgConfig::SSL)
