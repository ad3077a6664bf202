// Writes the meta file.
#include "node/storage/meta_store.h"

#include <algorithm>
#include <utility>

#include "node/storage/identity.h"

namespace node {
namespace {

constexpr base::Micros kFullRetry = 500 * base::kMillisecond;

}  // namespace

void MetaStore::change(const std::function<void(Meta&)>& change, std::function<void()> changed) {
  change(meta_);
  if (meta_.floor.configuration) format_ = std::max(format_, meta_.floor.configuration->format);
  write(std::move(changed));
}

void MetaStore::raise_format(base::Format format) {
  format_ = std::max(format_, format);
  write([] {});
}

// The id file comes first: an older program would take a meta file of a newer format for a damaged one.
base::Status MetaStore::write_files(const Meta& meta, base::Format format) {
  if (format > format_in_id_) {
    const base::Bytes id = encode(Identity{meta.node, meta.incarnation, format});
    HQL_TRY(base::write_file_atomic(*site_.parts.env, site_.config.data_dir, "id", id));
    format_in_id_ = format;
  }
  return file_.write(meta);
}

void MetaStore::write(std::function<void()> written) {
  driver_.with_log([this, meta = meta_, format = format_](wal::Log&) { return write_files(meta, format); },
                   [this, written = std::move(written)](const base::Status& status) {
                     if (site_.life.over()) return;
                     if (status) return written();
                     if (status.error().code != base::Code::kFull) return hub_.log_failed(status.error());
                     site_.post_after(kFullRetry, [this, written] { write(written); });
                   });
}

}  // namespace node
