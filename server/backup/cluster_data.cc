// See cluster_data.h.
#include "server/backup/cluster_data.h"

#include <algorithm>

#include "cache/state.h"
#include "node/apply/user_entries.h"
#include "node/key_values.h"

namespace backup {

base::Term restore_term(node::Node& node) { return restore_term(*node.shared()); }

// Each attempt creates the counters of the earlier ones.
bool began_with_restore(cache::State& shared) { return shared.counters().get(node::restored_counter(1)).has_value(); }

base::Error restore_is_unfinished() {
  return base::make_error(base::Code::kBusy,
                          "backup_restore has not finished, so a backup would lack databases and hide the one that has "
                          "them; try again when the node is ready");
}

bool has_tables(const node::NodeStatus& status) {
  const auto counts = [](const node::DatabaseStatus& each) {
    const pages::ImageStatus& image = each.image;
    if (image.state == pages::ImageState::kDropped) return false;
    // The id of a database is the index of its creation. The size of one that is being repaired says nothing.
    return image.page_count > 1 || image.applied.index.value > each.id.value || image.state != pages::ImageState::kOk;
  };
  return status.database_count > status.databases.size() ||
         std::any_of(status.databases.begin(), status.databases.end(), counts);
}

bool is_worth_a_backup(node::Node& node) {
  return !restore_term(node) && (has_tables(node.status()) || node::has_user_entries(node.shared()->table()));
}

bool uses_key_values(node::Node& node) {
  const auto store = node.key_values().status();
  return node.config().kv_file || (store && store->entries > 0);
}

}  // namespace backup
