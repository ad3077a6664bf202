// See lookups.h.
#include "node/apply/lookups.h"

#include <utility>
#include <vector>

#include "base/text/quoting.h"

namespace node {
namespace {

vfs::Presence not_here_yet(const std::string& database, const std::string& why) {
  return vfs::Unknown{base::make_error(base::Code::kTimeout, "database " + database + ": " + why)};
}

}  // namespace

bool Lookups::is_settled(base::DatabaseId db) const {
  const base::MutexLock lock(mutex_);
  return settled_.contains(db);
}

void Lookups::find(const std::string& database, vfs::Purpose purpose, base::Micros deadline, Done done) {
  const auto id = databases_.find(database);
  if (id && !pending_.door().is_closed() && is_settled(*id) && databases_.may_open(database, *id))
    return done(vfs::Present{*id});
  const Asker client = purpose == vfs::Purpose::kImport ? Asker::kImport : Asker::kClient;
  const auto question = std::make_shared<Question>(
      Question{database, Door::Key::held() ? Asker::kRestore : client, deadline, std::move(done)});
  site_.post_and_help([this, question] { begin(question); });
}

bool Lookups::may_forward(const std::string& database) const {
  return waiting_.empty() && !pending_.restore() && !pending_.first_data_of(database) &&
         !needs_quorum(databases_.ledger().find(database), Asker::kForward);
}

void Lookups::before_forward(const std::string& database, base::Micros deadline,
                             std::function<void(base::Status)> done) {
  const auto pass = [done = std::move(done)](const vfs::Presence& presence) {
    const auto exists = presence.exists();
    done(exists ? base::ok() : exists.error());
  };
  begin(std::make_shared<Question>(Question{database, Asker::kForward, deadline, pass}));
}

void Lookups::begin(const QuestionPtr& question) {
  waiting_.push_back(question);
  settle();
}

void Lookups::settle() {
  if (!waiting_.empty() && !std::exchange(is_posted_, true)) site_.post([this] { answer_all(); });
}

void Lookups::answer_all() {
  is_posted_ = false;
  const bool has_ended = site_.life.end() || site_.life.stopping();
  if (!has_ended) pending_.update();
  std::set<std::string> held_back;  // databases for which an earlier request waits
  std::vector<std::pair<QuestionPtr, vfs::Presence>> answers;
  std::erase_if(waiting_, [&](const QuestionPtr& question) {
    vfs::Presence presence = judge(question);
    const auto exists = presence.exists();
    const bool is_forward = question->asker == Asker::kForward;
    const bool waits =
        exists ? is_forward && held_back.contains(question->database) : exists.error().code != base::Code::kDiverged;
    if (waits && !has_ended && site_.now() < question->deadline) {
      if (is_forward) held_back.insert(question->database);
      return false;
    }
    if (waits && (has_ended || exists)) presence = vfs::Unknown{hub_.unavailable()};
    answers.emplace_back(question, std::move(presence));
    return true;
  });
  for (auto& [question, presence] : answers) std::exchange(question->done, nullptr)(std::move(presence));
}

void Lookups::abandon(const base::Error& why) {
  for (const QuestionPtr& question : std::exchange(waiting_, {}))
    std::exchange(question->done, nullptr)(vfs::Unknown{why});
}

std::optional<base::Error> Lookups::pending_for(const Question& question) const {
  if (question.asker == Asker::kRestore) return std::nullopt;
  if (auto restore = pending_.restore()) return restore;
  return question.asker == Asker::kImport ? std::nullopt : pending_.first_data_of(question.database);
}

// A node that replays the log has each database in its first, empty state for a moment.
bool Lookups::needs_quorum(const Ledger::Database* database, Asker asker) const {
  if (asker == Asker::kForward)
    return database == nullptr && (!databases_.ledger().formed() || pending_.has_had_source());
  return database == nullptr || (database->id.value > databases_.known_at_start().value && !health_.lag());
}

vfs::Presence Lookups::judge(const QuestionPtr& question) {
  const std::string& name = question->database;
  if (!databases_.ledger().formed()) return vfs::Unknown{hub_.unavailable()};
  if (auto pending = pending_for(*question)) {
    question->confirmed.reset();
    ++question->round;
    return vfs::Unknown{std::move(*pending)};
  }
  const Ledger::Database* const database = databases_.ledger().find(name);
  if (needs_quorum(database, question->asker) && !question->confirmed) {
    ask_quorum(question);
    return vfs::Unknown{hub_.unavailable()};
  }
  if (question->confirmed && !databases_.applying().has_applied(name, *question->confirmed))
    return not_here_yet(name, "this node is catching up, by the log or a snapshot; try again, or use another node");
  if (database == nullptr) return vfs::Absent{};
  if (question->asker == Asker::kForward) return vfs::Present{database->id};
  return judge_files(*database, question->asker);
}

vfs::Presence Lookups::judge_files(const Ledger::Database& database, Asker asker) {
  const ApplyQueue& applying = databases_.applying();
  if (applying.owes(database.name, databases_.known_at_start()))
    return not_here_yet(database.name,
                        "the node has started and is still applying what its log holds; open the database again; "
                        "hql_status() shows applied_index and last_error");
  const SharedImage image = databases_.may_open(database.name, database.id) ? applying.image(database.id) : nullptr;
  const bool was_written = database.last.index.value > database.id.value;
  const pages::ImageStatus files = image != nullptr ? image->status() : pages::ImageStatus();
  const bool has_data = files.applied.index.value > database.id.value;
  // A parked database may wait for the caller's own transaction.
  if (image != nullptr && (has_data || !was_written || files.state == pages::ImageState::kParked)) {
    const base::MutexLock lock(mutex_);
    if (settled_.size() > 2 * databases_.ledger().databases().size()) settled_.clear();  // most were dropped
    if (has_data && asker != Asker::kRestore) settled_.insert(database.id);
    return vfs::Present{database.id, has_data};
  }
  if (!applying.stopped(database.id))
    return not_here_yet(database.name, "this node is still writing its first data; try again");
  if (!members_.alone())
    return not_here_yet(database.name, "it exists, and awaits repair on this node; hql_events says why");
  return vfs::Unknown{base::make_error(base::Code::kDiverged,
                                       "database " + database.name +
                                           " exists and awaits repair: its files are damaged or missing, and no other "
                                           "node can repair them. Stop the node and run `hiqlite rebuild " +
                                           database.name + base::data_dir_option(site_.config.data_dir) +
                                           "`, or drop the database and restore a backup")};
}

void Lookups::ask_quorum(const QuestionPtr& question) {
  if (question->is_asking || site_.now() < question->ask_at) return;
  question->is_asking = true;
  site_.post([this, question, round = question->round] {  // the answer may end other questions
    reads_.index([this, question, round](const base::Result<base::Index>& index) {
      question->is_asking = false;
      if (!index) question->ask_at = site_.now() + site_.config.heartbeat_ms * base::kMillisecond / 2;
      if (index && round == question->round) question->confirmed = *index;
      settle();
    });
  });
}

}  // namespace node
