// See backup_store.h.
#include "cli/backup_store.h"

#include "base/os/posix_env.h"
#include "server/backup/settings.h"

namespace cli {

bool is_server(const node::Config& config, const std::string& from) {
  return from == "s3" || (from.empty() && !config.s3_url.empty());
}

base::Result<std::unique_ptr<backup::Store>> store_of(const node::Config& config, const std::string& from,
                                                      const std::atomic<bool>* stopping) {
  if (is_server(config, from)) {
    backup::S3Place place = backup::s3_place(config);
    place.stopping = stopping;
    return backup::open_s3(base::posix_env(), std::move(place));
  }
  const std::string folder = from.empty() || from == "local" ? backup::backup_folder(config) : from;
  HQL_ASSIGN(there, base::posix_env().exists(folder));
  if (!there)
    return base::make_error(base::Code::kNotFound,
                            "there is no folder \"" + folder +
                                "\" with backups; name one, or local or s3, with --from, or the configuration with -c");
  return backup::open_folder(base::posix_env(), folder);
}

}  // namespace cli
