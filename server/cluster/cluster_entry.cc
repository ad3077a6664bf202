// See cluster_entry.h.
#include "server/cluster/cluster_entry.h"

#include "cache/answers.h"
#include "cache/state.h"
#include "server/backup/answer.h"

namespace server {
namespace {

base::Value entry_value(const std::string& text) {
  return text.empty() ? base::Value() : base::Blob{base::copy_of(base::view_of(text))};
}

}  // namespace

ClusterEntry::ClusterEntry(node::Node& node, const char* name, const std::atomic<bool>& stopping)
    : node_(node), key_(std::string(cache::kOfCluster) + name), stopping_(stopping) {}

std::string ClusterEntry::read() const {
  const cache::SharedEntry entry = node_.shared()->table().find({cache::kAnswers, key_});
  const auto* const blob = entry != nullptr ? std::get_if<base::Blob>(&entry->value) : nullptr;
  return blob != nullptr ? std::string(base::text_of(blob->bytes)) : "";
}

base::Status ClusterEntry::catch_up(base::Micros deadline) const {
  backup::Answer<base::Index> answer;
  node_.barrier(deadline, answer.slot());
  HQL_TRY(answer.wait(stopping_));
  return {};
}

base::Status ClusterEntry::update(base::Micros deadline, const Edit& edit) const {
  HQL_TRY(catch_up(deadline));
  while (true) {
    const std::string before = read();
    HQL_ASSIGN(after, edit(before));
    if (after == before) return {};
    backup::Answer<cache::Applied> answer;
    node_.apply(cache::CompareAndSet{cache::kAnswers, key_, entry_value(before), entry_value(after), 0}, deadline,
                answer.slot());
    HQL_ASSIGN(applied, answer.wait(stopping_));
    if (!applied.answer) return applied.answer.error();
    if (*applied.answer == base::Value(std::int64_t{1})) return {};
    if (node_.now() >= deadline)
      return base::make_error(base::Code::kBusy, "other nodes change the same settings; nothing was changed");
  }
}

}  // namespace server
