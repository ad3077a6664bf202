// See node_activity.h.
#include "server/activity/node_activity.h"

#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/checksum.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "exec/request.h"
#include "server/activity/slow_log.h"
#include "vfs/activity/activity.h"

namespace server {
namespace {

using base::Micros;
using vfs::Phase;

constexpr Micros kNamedAfter =
    100 * base::kMillisecond;                       // a holder; a younger one is gone before anybody reads its name
constexpr Micros kOldAfter = base::kSecond;         // a reader
constexpr Micros kBlocksAfter = 5 * base::kSecond;  // the usual busy timeout of drivers
constexpr std::size_t kListedMax = 500;             // rows, made on the loop
constexpr std::size_t kWarningsMax = 8;             // the vitals carry them
constexpr Micros kClockMax = Micros{1} << 60;       // sums of times from other processes must not overflow

std::shared_ptr<vfs::ActivityBoard> board_for(const std::shared_ptr<SlowLog>& log) {
  const auto note = [log](vfs::SlowTransaction slow) {
    if (!slow.client.node && slow.client.pid == 0) slow.client = vfs::this_process(slow.client.user);
    log->add(slow_json(slow));
  };
  return std::make_shared<vfs::ActivityBoard>(vfs::ActivityBoard::Hooks{note, log_statement, {}});
}

void follow_config(vfs::ActivitySettings& settings, const node::Config& config) {
  settings.slow_log_ms = static_cast<std::uint32_t>(config.slow_log_ms);
  settings.log_statements = config.log_statements ? 1 : 0;
}

// Of an activity without the write lock. A doomed transaction only reads.
std::string_view state_of(const vfs::SlotView& view) {
  if (view.cancelled) return "cancelled";
  if (view.phase == Phase::kCommits) return "committing";
  if (view.phase == Phase::kWaits) return "waiting";
  return view.served ? "running" : "reading";
}

std::string held_for(const ActivityRow& row) {
  if (row.state == "committing") return process_text(row.client) + kIsCommitting;
  const std::string age = row.age < 2 * base::kSecond ? std::to_string(row.age / base::kMillisecond) + " ms"
                                                      : std::to_string(row.age / base::kSecond) + " s";
  return process_text(row.client) + ", for " + age + "; hql_cancel('" + to_string(row.id) + "') ends its transaction";
}

}  // namespace

// A row, and how to cancel it.
struct NodeActivity::Entry {
  enum class Source : std::uint8_t { kSlot, kRequest, kWriteLock, kReadLock };
  Source source;
  ActivityRow row;
  std::optional<vfs::LockHolder> lock = {};
  vfs::ActivitySlot* shared = nullptr;  // of an attached process
  base::Origin request = {};
  Micros worked = 0;
  std::uint32_t thread = 0;
  bool ends_by_itself = false;
};

struct NodeActivity::Survey {
  Micros now = 0;
  std::map<std::string, vfs::LockHolder> locks;   // that no entry has yet
  std::map<std::uint64_t, Entry> executors = {};  // by the request that each runs
  std::vector<Entry> entries = {};
};

NodeActivity::NodeActivity(node::Node& node, vfs::Images& images, Lines lines)
    : node_(node),
      images_(images),
      lines_(std::move(lines)),
      self_(node.config().node_id),
      slow_log_(std::make_shared<SlowLog>(node.config())),
      board_(board_for(slow_log_)) {
  follow_config(board_->settings(), node.config());
}

// --- attached processes ------------------------------------------------------------------------------------------------------

base::Status NodeActivity::share(std::uint64_t line, const std::string& about) {
  const int fd = lines_.take_descriptor(line);
  auto table = vfs::SlotTable::map(fd);
  if (fd >= 0) ::close(fd);
  if (!table) return table.error();
  const base::Json json = base::read_json_or_discard(about);
  if (number_member(json, "layout") != vfs::SlotTable::kLayout)
    return base::make_error(base::Code::kProtocol, "the activity table has the layout of another release");
  follow_config((*table)->settings, node_.config());
  const Micros epoch = std::clamp(number_member(json, "epoch"), -kClockMax, kClockMax);
  processes_[line] = {{self_, static_cast<std::uint32_t>(number_member(json, "pid")), text_member(json, "program")},
                      std::move(*table),
                      epoch - (base::posix_env().wall_clock() - base::now())};
  return {};
}

void NodeActivity::note_slow(const std::string& row) { slow_log_->add(checked_slow(base::read_json_or_discard(row))); }

// Those that are not idle, with times of this process.
void NodeActivity::visit_slots(const Process& process,
                               const std::function<void(vfs::ActivitySlot&, vfs::SlotView)>& visit) {
  const std::uint32_t used = process.table ? std::min(process.table->used.load(), vfs::SlotTable::kSlotsMax) : 0;
  for (std::uint32_t at = 0; at < used; ++at) {
    auto view = process.table->slots[at].read();
    if (!view) continue;
    for (Micros* const time : {&view->since, &view->refused_at})
      if (*time != 0) *time = std::clamp(*time, -kClockMax, kClockMax) + process.clock_offset;
    visit(process.table->slots[at], std::move(*view));
  }
}

// A process that is killed, or exits with open connections, has not logged their last transactions. Only their last phase is known.
void NodeActivity::ended(std::uint64_t line) {
  const auto process = processes_.extract(line);
  if (!process) return;
  visit_slots(process.mapped(), [&](vfs::ActivitySlot&, const vfs::SlotView& view) {
    const Micros end = view.refused_at != 0 ? view.refused_at : node_.now();
    vfs::SlowTransaction slow{
        .database = view.database, .client = process.mapped().client, .sql = view.sql, .age = node_.now() - end};
    const bool replicates = view.phase == Phase::kCommits || view.phase == Phase::kFreshens;
    (view.phase == Phase::kWaits ? slow.lock : replicates ? slow.replication : slow.run) = end - view.since;
    if (board_->is_slow(slow.total())) board_->note_slow(slow);
  });
}

const vfs::Client& NodeActivity::client_of(std::uint64_t line) {
  vfs::Client& client = processes_[line].client;
  if (!client.node) {
    client = vfs::process_of(lines_.pid(line));
    client.node = self_;
  }
  return client;
}

// --- the rows ----------------------------------------------------------------------------------------------------------------

std::map<std::string, vfs::LockHolder> NodeActivity::lock_holders() {
  std::map<std::string, vfs::LockHolder> locks;
  images_.for_each_open([&locks](vfs::Database& database) {
    if (const auto holder = database.lock_holder()) locks[database.params().name] = *holder;
  });
  return locks;
}

void NodeActivity::add_slot(Survey& found, vfs::SlotView view, vfs::Client client, vfs::ActivitySlot* shared) const {
  if (view.refused_at != 0 && found.now - view.refused_at > vfs::kRetryWithin) return;
  client.node = self_;
  Entry entry{.source = view.of_executor ? Entry::Source::kWriteLock : Entry::Source::kSlot,
              .row = {{self_, view.id},
                      view.database,
                      state_of(view),
                      std::move(client),
                      found.now - view.since,
                      std::move(view.sql)},
              .shared = shared,
              .worked = view.worked,
              .thread = view.thread,
              .ends_by_itself = view.ends_by_itself};
  const auto lock = found.locks.find(view.database);
  if (lock != found.locks.end() && lock->second.name.ticket == view.ticket && view.ticket != 0) {
    entry.lock = found.locks.extract(lock).mapped();
    entry.row.age = found.now - entry.lock->since;
    if (view.phase != Phase::kCommits) entry.row.state = "writing";
  }
  if (view.of_executor) {
    found.executors.insert_or_assign(view.request, std::move(entry));
  } else {
    found.entries.push_back(std::move(entry));
  }
}

void NodeActivity::add_shared_slots(Survey& found) const {
  for (const auto& each : processes_)
    visit_slots(each.second, [&](vfs::ActivitySlot& slot, vfs::SlotView view) {
      add_slot(found, std::move(view), each.second.client, &slot);
    });
}

// The request that an executor runs stands for that executor.
void NodeActivity::add_requests(Survey& found) {
  node_.visit_requests([&](const std::string& database, const node::ExecuteRequest& request, node::RequestStage stage) {
    const std::uint64_t id = vfs::activity_id(request.origin);
    Entry entry{.source = Entry::Source::kRequest,
                .row = {{self_, id},
                        database,
                        "waiting",
                        request.client,
                        found.now - request.taken_at,
                        exec::first_sql(request.body, vfs::ActivitySlot::kSqlMax)},
                .request = request.origin};
    if (auto executor = found.executors.extract(id)) {
      entry.row.sql = std::move(executor.mapped().row.sql);
      entry.row.state = "writing";
      entry.lock = executor.mapped().lock;
      if (entry.lock) entry.row.age = executor.mapped().row.age;
    }
    if (stage == node::RequestStage::kProposed) entry.row.state = "committing";
    found.entries.push_back(std::move(entry));
  });
  for (auto& [id, executor] : found.executors)  // its request is answered, but its statement cannot be interrupted
    if (executor.lock && executor.row.age >= kNamedAfter) found.entries.push_back(std::move(executor));
}

// Locks without a slot: of an earlier release, of a program without the extension, or from before a restart of the node.
void NodeActivity::add_unnamed(Survey& found) {
  for (const auto& [database, lock] : found.locks) {
    if (lock.name.line == 0 || found.now - lock.since < kNamedAfter) continue;
    const ActivityId id{self_, vfs::activity_id(lock.name.line, static_cast<std::uint64_t>(lock.since))};
    found.entries.push_back({Entry::Source::kWriteLock,
                             {id, database, "writing", client_of(lock.name.line), found.now - lock.since},
                             lock});
  }
  std::set<std::uint32_t> named = {vfs::this_process().pid};
  for (const Entry& entry : found.entries) named.insert(entry.row.client.pid);
  for (const auto& [line, process] : processes_)
    if (process.table) named.insert(process.client.pid);
  for (const auto& [database, readers] : old_readers_)
    for (const auto& [reader, since] : readers) {
      if (named.contains(reader.pid) || since == readers_looked_at_) continue;
      vfs::Client client = vfs::process_of(reader.pid);
      client.node = self_;
      const ActivityId id{self_, vfs::activity_id(base::xxh3(base::view_of(database)) + reader.pid, reader.mark)};
      found.entries.push_back(
          {Entry::Source::kReadLock, {id, database, "reading", std::move(client), found.now - since}});
    }
}

std::vector<NodeActivity::Entry> NodeActivity::survey() {
  Survey found{.now = node_.now(), .locks = lock_holders()};
  for (vfs::SlotView& view : board_->views()) {
    vfs::Client client = view.client.pid != 0 ? view.client : vfs::this_process(view.client.user);
    add_slot(found, std::move(view), std::move(client), nullptr);
  }
  add_shared_slots(found);
  add_requests(found);
  add_unnamed(found);
  return std::move(found.entries);
}

base::Json NodeActivity::activity_rows() {
  std::vector<Entry> entries = survey();
  std::erase_if(entries, [](const Entry& entry) { return entry.row.state == "reading" && entry.row.age < kOldAfter; });
  std::sort(entries.begin(), entries.end(), [](const Entry& one, const Entry& other) {
    return std::pair(one.lock.has_value(), one.row.age) > std::pair(other.lock.has_value(), other.row.age);
  });
  base::Json rows = base::Json::array();
  for (std::size_t at = 0; at < std::min(entries.size(), kListedMax); ++at)
    rows.push_back(activity_json(entries[at].row));
  return rows;
}

base::Json NodeActivity::slow_rows() { return slow_log_->rows(); }

// --- hql_cancel() ------------------------------------------------------------------------------------------------------------

NodeActivity::Cancel NodeActivity::cancel_request(const Entry& entry) {
  const base::Term term = node_.cancel_request(entry.request, vfs::cancelled_error(entry.row.database));
  if (!term) return {};
  if (entry.row.client.node == self_) return {.cancelled = true};
  return {.cancelled = true, .unconfirmed = Refusal{entry.row.client.node, entry.request, term, entry.row.database}};
}

// The flag tells the connection, whenever it runs again. The doom lets the others write at once.
bool NodeActivity::cancel_connection(const Entry& entry) {
  const std::uint64_t id = entry.row.id.number;
  const base::Error why = vfs::cancelled_error(entry.row.database);
  const bool flagged =
      entry.source == Entry::Source::kSlot && (entry.shared != nullptr ? entry.shared->cancel(id) : board_->cancel(id));
  std::optional<vfs::LockHolder> lock = entry.lock;
  if (flagged) {
    board_->interrupt_cancelled();
    for (const Entry& present : survey())  // a waiter may have got the lock meanwhile
      if (present.row.id.number == id) lock = present.lock;
  }
  const auto database = lock ? images_.find(entry.row.database) : nullptr;
  return (database != nullptr && database->doom_holder(*lock, why)) || flagged;
}

base::Result<NodeActivity::Cancel> NodeActivity::cancel(std::uint64_t id) {
  for (const Entry& entry : survey()) {
    if (entry.row.id.number != id) continue;
    if (entry.source == Entry::Source::kReadLock)
      return base::make_error(base::Code::kRefused,
                              process_text(entry.row.client) +
                                  " reads the file by itself, so the node cannot cancel that; end the process");
    if (entry.row.state == "cancelled") return Cancel{.cancelled = true};
    Cancel outcome = entry.source == Entry::Source::kRequest ? cancel_request(entry) : Cancel{cancel_connection(entry)};
    if (outcome.cancelled)
      node_.note("cancel", "database " + entry.row.database + ": cancelled " + to_string(entry.row.id) + " of " +
                               process_text(entry.row.client));
    return outcome;
  }
  return Cancel{};
}

// --- blocked writers ---------------------------------------------------------------------------------------------------------

void NodeActivity::look_for_old_readers() {
  readers_looked_at_ = node_.now();
  auto before = std::exchange(old_readers_, {});
  images_.for_each_open([&](vfs::Database& database) {
    const std::string& name = database.params().name;
    const auto readers = database.old_readers();
    if (!readers) old_readers_.insert(before.extract(name));
    for (const vfs::OldReader& reader : readers.value_or(std::vector<vfs::OldReader>()))
      old_readers_[name][reader] = before[name].try_emplace(reader, readers_looked_at_).first->second;
  });
}

void NodeActivity::warn_of(const std::vector<const Entry*>& blockers) {
  std::vector<std::string> texts;
  const std::set<std::uint64_t> warned = std::exchange(warned_, {});
  for (const Entry* const entry : blockers) {
    const std::string text = "writers are blocked" + (vfs::kHeldBy + held_for(entry->row));
    if (texts.size() < kWarningsMax) texts.push_back(text);
    warned_.insert(entry->row.id.number);
    if (warned.contains(entry->row.id.number)) continue;
    base::log_warn("database " + entry->row.database + ": " + text);
    node_.note("blocked", "database " + entry->row.database + ": " + text);
  }
  const base::MutexLock lock(mutex_);
  blocked_writers_.swap(texts);
}

// An attached process may have no thread that samples its work.
void NodeActivity::note_work(const Entry& holder, BusyThread& thread) {
  const std::uint64_t line = holder.lock->name.line;
  const std::uint32_t pid = line != 0 ? lines_.pid(line) : static_cast<std::uint32_t>(::getpid());
  const Micros age = holder.row.age;
  const bool works = holder.ends_by_itself && line != 0 && process_runs(pid);
  if (const auto database = images_.find(holder.row.database))
    database->note_work(*holder.lock, works ? age : thread.sample(pid, holder.thread, age, holder.worked));
}

// Much cheaper than survey() while many requests wait.
bool NodeActivity::has_old_writer(Micros now) {
  Micros oldest = now;
  const auto note = [&oldest](const vfs::SlotView& view) {
    if (view.phase == Phase::kCommits) oldest = std::min(oldest, view.since);
  };
  for (const auto& [database, lock] : lock_holders()) oldest = std::min(oldest, lock.since);
  if (now - oldest >= kNamedAfter) return true;
  for (const vfs::SlotView& view : board_->views()) note(view);
  for (const auto& [line, process] : processes_)
    visit_slots(process, [&note](vfs::ActivitySlot&, const vfs::SlotView& view) { note(view); });
  return now - oldest >= kNamedAfter;
}

std::map<std::string, std::string> NodeActivity::look() {
  const Micros now = node_.now();
  if (now - readers_looked_at_ >= kOldAfter) look_for_old_readers();
  board_->sample_work();
  const std::vector<Entry> entries = has_old_writer(now) ? survey() : std::vector<Entry>();
  std::set<std::string_view> wanted;  // forwarded requests wait for the executor, and not in the queue of the lock
  for (const Entry& entry : entries)
    if (entry.row.state == "waiting") wanted.insert(entry.row.database);
  std::map<std::string, std::string> holders;
  std::vector<const Entry*> blockers;
  auto threads_before = std::exchange(threads_, {});
  for (const Entry& entry : entries) {
    if (entry.row.age < kNamedAfter) continue;
    // A commit frees the lock of its node, but keeps the write lease from the other nodes.
    if (entry.row.state == "committing") holders.try_emplace(entry.row.database, vfs::kHeldBy + held_for(entry.row));
    if (!entry.lock) continue;
    const std::pair transaction(entry.row.id.number, entry.lock->since);
    note_work(entry, threads_.emplace(transaction, threads_before[transaction]).first->second);
    holders[entry.row.database] = vfs::kHeldBy + held_for(entry.row);
    const bool blocks =
        entry.lock->wanted || wanted.contains(entry.row.database) || warned_.contains(entry.row.id.number);
    if (blocks && entry.row.age >= kBlocksAfter) blockers.push_back(&entry);
  }
  warn_of(blockers);
  return holders;
}

std::vector<std::string> NodeActivity::blocked_writers() const {
  const base::MutexLock lock(mutex_);
  return blocked_writers_;
}

}  // namespace server
