// See group.h.
#include "vfs/pipeline/group.h"

#include <algorithm>
#include <utility>

#include "vfs/pipeline/fence.h"

namespace vfs {

const Layer::Page* Layer::find(pages::PageNo page) const {
  const auto found = std::lower_bound(pages.begin(), pages.end(), page,
                                      [](const Page& each, pages::PageNo wanted) { return each.patch->page < wanted; });
  return found != pages.end() && found->patch->page == page ? &*found : nullptr;
}

Group::Group(std::uint64_t number, const Change& first, base::Micros now)
    : state(first.alone ? State::kClosed : State::kOpen),
      layer(std::make_shared<const Layer>(Layer{number, {}})),
      header(first.tx.header),
      fence(first.alone ? 0 : fence_id(header.joined)),
      alone(first.alone),
      of_executor(first.of_executor),
      deadline(first.deadline),
      published_by(first.published_by()),
      since(now) {}

base::Status Group::add(Change change, std::uint64_t digest_after, Done done) {
  auto next = std::make_shared<Layer>(Layer{number(), {}});
  next->pages.reserve(layer->pages.size() + change.tx.patches.size());
  auto older = layer->pages.begin();
  auto changed = change.changed.begin();
  std::size_t size = bytes;
  for (pages::Patch& patch : change.tx.patches) {
    for (; older != layer->pages.end() && older->patch->page < patch.page; ++older) next->pages.push_back(*older);
    while (changed != change.changed.end() && changed->page < patch.page) ++changed;
    if (changed == change.changed.end() || changed->page != patch.page)
      return base::make_error(base::Code::kCorrupt, "page " + std::to_string(patch.page) + " has a patch but no hash");
    if (older != layer->pages.end() && older->patch->page == patch.page) {
      HQL_ASSIGN(both, pages::merge_patches(*older->patch, patch, header.page_size));
      patch = std::move(both);
      size -= (older++)->patch->body.size();
    }
    size += patch.body.size();
    next->pages.push_back({std::make_shared<const pages::Patch>(std::move(patch)), changed->after});
  }
  next->pages.insert(next->pages.end(), older, layer->pages.end());
  members.reserve(members.size() + 1);
  requests.insert(requests.end(), change.tx.requests.begin(), change.tx.requests.end());
  // From here on nothing throws, so the group has all of the transaction or none.
  members.push_back({digest_after, std::move(done)});
  frames = header.part_count > 0 ? change.page_count() : next->pages.size();
  layer = std::move(next);
  bytes = size;
  others_wait = change.others_wait;
  deadline = std::max(deadline, change.deadline);
  published_by = std::max(published_by, change.published_by());
  header.digest_after = digest_after;
  header.size_after = change.tx.header.size_after;
  return base::ok();
}

Submission Group::submission(const Grant& grant) const {
  Submission out;
  out.tx.header = header;
  out.tx.requests = requests;
  out.tx.patches.reserve(layer->pages.size());
  for (const Layer::Page& page : layer->pages) out.tx.patches.push_back(*page.patch);
  out.tx.header.patch_count = static_cast<std::uint32_t>(frames);
  out.tx.header.request_count = static_cast<std::uint32_t>(requests.size());
  out.tx.header.lease_term = grant.term;
  out.tx.header.lease = grant.lease;
  out.deadline = deadline;
  out.transactions = of_executor ? 0 : static_cast<std::uint32_t>(members.size());
  return out;
}

}  // namespace vfs
