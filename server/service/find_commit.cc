// See find_commit.h.
#include "server/service/find_commit.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

namespace server {
namespace {

constexpr std::size_t kReadBytesMax = std::size_t{1} << 20;

vfs::Outcome unknown(const std::string& why) {
  return {vfs::OutcomeKind::kUnknown,
          {},
          base::make_error(base::Code::kUnknownOutcome, "the owner of the node ended during the commit, and " + why +
                                                            "; the transaction may be committed")};
}

struct Search {
  struct Transaction {
    base::LogId parent;
    bool has_ticket = false;
  };
  node::Node& node;
  rpc::LostCommit lost;
  std::function<void(vfs::Outcome)> done;
  std::map<base::Index, Transaction> seen;  // of the database, void ones too

  void note(const base::Entry& entry) {
    if (entry.kind != base::EntryKind::kData) return;
    const auto header = pages::decode_tx_header(base::view_of(entry.payload));
    if (!header || header->db != lost.db) return;
    Transaction& transaction = seen[entry.id.index] = {header->parent};
    if (const auto records = pages::decode_requests(*entry.payload))
      transaction.has_ticket = std::any_of(records->begin(), records->end(), [this](const pages::RequestRecord& each) {
        return each.origin == lost.ticket;
      });
  }

  // The effective transactions are the ancestors of the last one (R6).
  [[nodiscard]] vfs::Outcome outcome() const {
    for (base::LogId at = lost.through; at != lost.after;) {
      const auto found = seen.find(at.index);
      if (found == seen.end() || found->second.parent.index >= at.index) return unknown("the log has another history");
      if (found->second.has_ticket) return {vfs::OutcomeKind::kCommitted, at, {}};
      at = found->second.parent;
    }
    return {vfs::OutcomeKind::kAbsent,
            {},
            base::make_error(
                base::Code::kLeaseLost,
                "the owner of the node ended during the commit; it was not applied, run the transaction again")};
  }
};

void read_from(const std::shared_ptr<Search>& search, base::Index first) {
  if (first > search->lost.through.index) return search->done(search->outcome());
  search->node.read_committed(first, kReadBytesMax, [search](const base::Result<std::vector<base::Entry>>& entries) {
    if (!entries || entries->empty()) return search->done(unknown("the log of this node does not have that time"));
    for (const base::Entry& entry : *entries) search->note(entry);
    read_from(search, entries->back().id.index.next());
  });
}

}  // namespace

void find_commit(node::Node& node, const rpc::LostCommit& lost, std::function<void(vfs::Outcome)> done) {
  read_from(std::make_shared<Search>(Search{node, lost, std::move(done), {}}), lost.after.index.next());
}

}  // namespace server
