// Ledger: decides from metadata, in commit order and before any page is touched, which entries take effect (R6, R15): every node comes
// to the same decision. Also the catalogue of databases, and the shared state (cache/), which commands and transactions change at their place in
// the log. Pure; loop lane (and start-up).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/entry.h"
#include "base/ids.h"
#include "cache/state.h"
#include "node/storage/catalogue.h"
#include "pages/tx.h"

namespace node {

// An entry of the node itself (EntryKind::kData): one byte that no pages::EntryType has.
//   0xF0: formed: all initial members hold the first entry, client writes may be acknowledged from here on (ARCHITECTURE 6.2).
inline constexpr std::byte kFormedEntry{0xF0};

struct PartRef {
  base::LogId id;
  base::SharedBytes payload;  // null when too much was kept: then it is read from the log
};

enum class Effect : std::uint8_t {
  kNone,     // no-op, configuration, part, abort, formed
  kVoid,     // skipped by every node
  kPublish,  // an effective transaction
  kCreate,
  kDrop,
  kCommands,  // of the shared state; they have been applied
};

struct CommandAnswer {
  base::Origin origin;
  cache::Applied applied;
};

struct Decision {
  base::LogId id;
  Effect effect = Effect::kNone;
  bool decides_transaction = false;   // a Tx, effective or void: its origin learns its outcome
  std::optional<std::uint32_t> part;  // a part of a chain, with this number: taken (kNone), or void
  base::DatabaseId db;
  base::Origin origin;
  pages::TxHeader header;  // of a Tx
  base::SharedBytes payload;
  std::vector<PartRef> parts;
  std::string name;    // kCreate, kDrop; kPublish with `failed`
  std::string reason;  // kVoid: why, for the event list
  std::optional<base::Error>
      refusal;  // kVoid: what the origin hears, when it is not that another transaction came first
  std::vector<CommandAnswer> answers;  // kCommands
  cache::Failed failed;                // kPublish: its joined commands that were refused
  // Whatever the entry is: time has passed with it, and what was due has happened.
  std::vector<cache::Granted> granted;
  std::vector<cache::SharedMessage> messages;
};

// Describes `decision.failed` for people. The text begins with failed_commands_prefix() of node/node.h.
std::string describe_failed(const Decision& decision);

// kNewerFormat: the entry has a type, a version or a command that this program does not know. Other nodes may know it and apply it, so it must not
// be decided here: whoever calls Ledger::decide() asks this first, and stops.
base::Status check_known(const base::Entry& entry);

class Ledger {
 public:
  struct Chain {
    base::Origin origin;
    base::Term term;
    base::LeaseId lease;
    std::vector<PartRef> parts;
  };
  struct Database {
    base::DatabaseId id;
    base::Term created;
    std::string name;
    std::uint32_t page_size = 4096;
    base::LogId last;
    std::uint64_t digest = 0;
    pages::PageNo size = 0;
    std::optional<Chain> chain;
  };

  Ledger() : Ledger(Catalogue(), std::make_shared<cache::State>()) {}
  // `shared`: the shared state at the index of the catalogue.
  Ledger(const Catalogue& catalogue, std::shared_ptr<cache::State> shared);

  // The next committed entry; its index is at().index + 1. `entry.payload` must be there for kData.
  // A malformed entry of a known type and version is void: every node holds the same bytes (its checksum was right).
  Decision decide(const base::Entry& entry);

  [[nodiscard]] base::LogId at() const { return at_; }
  [[nodiscard]] bool formed() const { return formed_; }
  // Databases whose last decided transaction was made on other content than this node has at the same log id.
  [[nodiscard]] const std::map<base::DatabaseId, base::Error>& diverged() const { return diverged_; }
  // As it is at at(). Its readers on other threads keep it.
  [[nodiscard]] const std::shared_ptr<cache::State>& shared() const { return shared_; }
  // Index of the last effective drop of any database.
  [[nodiscard]] base::Index last_drop() const { return last_drop_; }
  [[nodiscard]] const Database* find(base::DatabaseId id) const;
  [[nodiscard]] const Database* find(const std::string& name) const;
  [[nodiscard]] const std::map<base::DatabaseId, Database>& databases() const { return databases_; }
  // No catalogue can be taken while a chain is open (R15).
  [[nodiscard]] bool chain_open() const;
  // Whether a new chain would put off the next catalogue: a chain has ended beside open chains, and none of those is twice as large.
  [[nodiscard]] bool chains_should_pause() const;
  // The databases that have an open chain, and the bytes of its parts.
  [[nodiscard]] const std::map<base::DatabaseId, std::uint64_t>& chained() const { return chained_; }
  [[nodiscard]] const Chain* chain_of(base::DatabaseId id) const;  // null: none is open
  [[nodiscard]] Catalogue catalogue() const;

 private:
  void begin_term(base::Term term);
  void decide_data(const base::Entry& entry, Decision& decision);
  void decide_commands(const base::Entry& entry, Decision& decision);
  void decide_tx(const base::Entry& entry, Decision& decision);
  // Nothing: the locks that the transaction names are held as it says. Its commands are not applied yet.
  std::optional<base::Error> fenced(const cache::Joined& joined) const;
  void decide_part(const base::Entry& entry, Decision& decision);
  void decide_abort(const base::Entry& entry);
  void decide_create(const base::Entry& entry, Decision& decision);
  void decide_drop(const base::Entry& entry, Decision& decision);

  std::shared_ptr<cache::State> shared_;
  base::LogId at_;
  base::Micros time_ = 0;  // of that entry
  bool formed_ = false;
  std::map<base::DatabaseId, base::Error> diverged_;
  base::Index last_drop_;
  std::map<base::DatabaseId, Database> databases_;
  std::map<std::string, base::DatabaseId> names_;
  std::map<base::DatabaseId, std::uint64_t> chained_;
  std::uint64_t largest_ended_ = 0;  // bytes of a chain, since chained_ was empty
};

}  // namespace node
