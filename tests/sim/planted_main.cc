// sim_planted: plants each bug of its table into the nodes of the simulator, and passes when a run finds every one of them.
//   sim_planted [bug [seed [count]]]      all, or only that one, from this seed, at most so many
// The search begins at seed 1 and ends at the first failure.
// Add a row with the code that a new part protects: its PLANTED_BUG() leaves the protection out.
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/log.h"
#include "base/planted_bug.h"
#include "tests/sim/sim_run.h"

namespace {

struct PlantedBug {
  std::string_view name;
  std::string_view meaning;
  sim::RunOptions options;         // without the seed
  std::string_view found_by = "";  // a part of the failure's first line, if the bug is to prove one check
};

// Far more than any bug needs, because each change of the nodes moves the first failure to another seed.
constexpr std::uint64_t kSeedsMax = 600;

const sim::RunOptions kFewFaults = {.steps = 5};
const sim::RunOptions kShortLogs = {.log_keep = 2000};
const sim::RunOptions kMembers = {.spares = 2};
const sim::RunOptions kOldLibraries = {.old_libraries = true};
const sim::RunOptions kRot = {.rot = true};
const sim::RunOptions kAll = {.spares = 2, .rot = true, .log_keep = 2000};

const sim::RunOptions kStorm = {.storm = 60, .steps = 2};
const sim::RunOptions kStormOfFive = {.nodes = 5, .storm = 60, .steps = 2};
const sim::RunOptions kStormOfMembers = {.spares = 1, .storm = 60, .steps = 2};
const sim::RunOptions kStormWithRot = {.rot = true, .storm = 60, .steps = 0};
const sim::RunOptions kLongLeases = {.storm = 60, .steps = 0, .read_lease_ms = 1500};
constexpr std::string_view kStale = "stale read";
constexpr std::string_view kDirty = "dirty read";
constexpr std::string_view kFalseResult = "false result";
constexpr std::string_view kLostUpdate = "lost update";

const PlantedBug kBugs[] = {
    {"lease_ignored", "a transaction is taken under a lease that has ended, and its parent is not checked (R6)", {}},
    {"lease_outlives_term", "a node keeps its lease when the leader changes", {}},
    {"lease_given_to_two", "the leader gives a lease while another node has it", {}},
    {"given_on_undecided", "a lease passes to the next node before the last transaction is decided", {}},
    {"own_entry_not_counted", "the leader passes its lease on as if its own transaction were decided", {}},
    {"give_back_overtakes", "a lease goes back ahead of the transaction that was made under it", {}},
    {"early_grant_used_at_once", "a turn begins before the transaction that its grant names is decided", {}},
    {"early_grant_trusted", "a turn waits for the transaction that its grant names, which is void", {}},
    {"released_lease_stays", "a connection waits for a lease that its node has free", kOldLibraries,
     "node/write/lease.cc"},
    {"returned_lease_stays", "a node waits for a lease that the leader has free", {}, "node/write/lease_desk.cc"},
    {"notice_before_sync", "a conditional commit leaves before the leader's sync", {}},
    {"notice_without_majority", "a conditional commit goes to a learner, or to one of five voters", kMembers},
    {"notice_during_change", "a conditional commit leaves while the members change", kMembers},
    {"leader_ignores_notice", "a transaction begins on the leader without what a follower has committed", {}},
    {"read_ignores_notice", "a read index does not cover a conditional commit", {}},
    {"next_before_decided", "a lease passes to the next connection before the last transaction is decided",
     kOldLibraries},
    {"grant_of_old_state", "a connection begins to write before its node has what the grant names", {}},
    {"serves_on_old_state", "after a hand-over that failed a leader gives leases at once", {}},
    {"absent_too_early", "an outcome is told absent before the log shows the end of its term (R7)", {}},
    {"late_is_absent", "a commit that is late is taken for absent, and made again (R7)", {}},
    {"repeat_is_refused", "a transaction that the leader has taken is refused when it comes again (R7)", {}},
    {"numbers_used_again", "sequence numbers begin anew with each process of a node (R7)", {}},
    {"stuck_keeps_lease", "a process that stands still keeps the others from writing", kOldLibraries},
    {"chain_left_open", "a large transaction that is given up does not end its chain (R15)", {}},
    {"answer_before_sync", "a vote or an acknowledgement leaves before its sync (R9)", {}},
    {"final_without_parts", "a chain takes effect although a part is missing (R15)", {}},
    // A short log is recorded often.
    {"floor_inside_chain", "a node begins again in the middle of a chain (R15)", kShortLogs},
    {"fence_ignored", "a transaction commits although its lock was lost (R19)", {}},
    {"sent_again_in_next_term", "a request goes to the next leader before it is known to be absent (R7)", {}},
    {"ends_by_own_clock", "the leader ends what is due without an entry of the log (R17)", {}},
    {"ttl_starts_again", "a new leader of a quiet cluster starts the TTLs again (R17)", {}, "outlives its TTL"},
    {"second_in_line", "a lock passes to the second in its queue", {}},
    {"token_given_twice", "a lock passes on with the same token", {}},
    {"late_put", "a put that fills a miss brings an old value back", {}},
    {"message_before_row", "a listener hears of a row that it cannot read yet", {}},
    {"gap_not_told", "a listener does not hear that a copy has skipped messages", kShortLogs},
    {"learner_counts", "what a learner holds counts for a majority", kMembers},
    {"old_copy_is_let_in", "a copy of a disk that is put back is let in (R10)", kRot},
    {"rot_is_left", "a page that the scrub has found rotten is left so (R11)", kRot},
    {"lost_state_is_empty", "a node whose locks and caches are lost goes on without them (R10)", kAll},
    {"copy_counts_unsynced", "a copied state is acknowledged before the log begins after it", kShortLogs},
    {"floor_before_sync_point", "the log forgets what the databases have not synced", kShortLogs},
    {"log_is_kept", "the log grows beyond its budget", kShortLogs},
    {"joins_failed_base", "a transaction joins a group although what it began on has failed", {}},
    {"successor_outlives_failure", "a group is proposed although the one before it has failed", {}},
    {"answered_before_published", "a commit returns before its node can read it", {}},
    {"proposed_on_old_parent", "a group is proposed again although another transaction came first", {}},
    {"begins_on_other_fence", "a transaction begins behind one whose fence it does not have", {}},
    {"barrier_joins_group", "a transaction with commands or fences shares its entry", {}},
    {"begins_on_barrier", "a transaction begins on a pending barrier", {}, "vfs/pipeline/invariants.cc"},
    {"overtaken_in_flight", "an entry in flight is told not applied when something else is published", kShortLogs},
    {"unknown_is_not_applied", "a group with an unknown outcome is told not applied (R7)", {}},
    {"failure_passes_guard", "who waits for a group is not told that it has failed (R23)", {}},
    {"failure_is_forgotten", "who asks for a group after its failure is told that it is published (R23)", {}},
    // What a program learns of pending pages (R23).
    {"hands_out_begins_early", "with safe, a statement that returns rows begins on pending pages", kFewFaults, kDirty},
    {"full_promises_safe", "a program trusts the rows of an open transaction with full", kFewFaults, kDirty},
    {"noop_does_not_wait", "a write without a change returns before its base is decided", kFewFaults, kFalseResult},
    {"noop_keeps_result", "a write without a change ignores that its base has failed", kFewFaults, kFalseResult},
    {"error_does_not_wait", "a write with an error returns before its base is decided", kFewFaults, kFalseResult},
    {"error_keeps_result", "a write with an error ignores that its base has failed", kFewFaults, kFalseResult},
    {"rollback_does_not_wait", "a rollback returns before its base is decided", kFewFaults, kFalseResult},
    {"rollback_keeps_result", "a rollback ignores that its base has failed", kFewFaults, kFalseResult},
    {"second_begins_early", "with safe, an explicit transaction begins on pending pages", kFewFaults, kLostUpdate},
    {"reader_does_not_wait", "a second connection does not wait for the holder's base", kFewFaults, kLostUpdate},
    {"reader_waits_for_log", "a group counts as published when it is only committed", kFewFaults, kLostUpdate},
    {"timeout_dooms_nobody", "a reader gives up, and the holder still commits", kFewFaults, kLostUpdate},
    {"failed_wait_dooms_nobody", "the wait of a reader fails, and the holder still commits", kFewFaults, kLostUpdate},
    {"asynchronous_commit", "a commit returns before the log has decided", kFewFaults, "acknowledged and is lost"},
    // Read leases (R24).
    {"lease_from_answer", "a read lease counts from its grant, and not from its request", kStorm, kStale},
    {"lease_before_publish", "a read lease counts before its index is published", kStorm, kStale},
    {"lease_without_quorum", "a leader grants a read lease although it may have been replaced", kStorm, kStale},
    {"shortcut_without_majority", "a leader and one follower of five confirm a read", kStormOfFive, kStale},
    {"barrier_is_lease", "a barrier that the leader does not remember counts as a read lease", kStorm, kStale},
    {"holder_noted_at_answer", "the leader notes a holder only when it answers", kStormOfFive, kStale},
    {"leader_is_no_holder", "writes do not wait for the leader's own read lease", kStorm, kStale},
    {"disconnect_ends_lease", "the leader forgets a holder whose connection has ended", kStorm, kStale},
    {"removal_ends_lease", "the leader forgets a holder that is no voter any more", kStormOfMembers, kStale},
    {"reports_commit", "a holder reports what is committed, and not what is published", kStorm, kStale},
    {"reports_stopped_database", "a holder reports an entry that a stopped database lacks", kStormWithRot, kStale},
    {"new_leader_no_wait", "a new leader does not wait for the leases of its predecessor", kStorm, kStale},
    {"transfer_no_wait", "a new leader does not wait while it is connected to its predecessor", kStorm, kStale},
    {"visible_to_log_end", "the visible index covers entries that a later lease will not", kStorm, kStale},
    {"visible_outlives_term", "a node keeps the visible index of an earlier leader", kStorm, kStale},
    {"timer_from_proposal", "an answer waits from the proposal on, and not from the commit", kStorm, kStale},
    {"no_drift_margin", "writes wait no longer than a read lease lasts", kStorm, kStale},
    {"old_member", "one node acknowledges without waiting, as an earlier release does", kStorm, kStale},
    {"waits_by_own_lease_time", "a node waits by its own read_lease_ms, and not by the agreed one", kLongLeases,
     kStale},
    {"new_leader_waits_default", "a new leader waits only for leases of the default time", kLongLeases, kStale},
    {"lease_time_falls_at_once", "the agreed time falls while longer leases run", kLongLeases, kStale},
    {"old_member_learns_commits", "an earlier release learns of commits while long leases run", kLongLeases, kStale},
    {"old_member_gets_votes", "an earlier release is elected while long leases run", kLongLeases, kStale},
    {"attached_from_answer", "an attached process counts its lease from the owner's answer", kStorm, kStale},
    {"attached_absolute_time", "an attached process takes a time of the owner's clock", kStorm, kStale},
    {"frozen_clock", "the clock of a holder stands still while its machine is paused", kStorm, kStale},
};

std::string_view planted;

// The run has a process of its own, because a failed CHECK ends the process. Returns the first line of the failure.
std::optional<std::string> failure_of(const sim::RunOptions& options) {
  int ends[2];
  CHECK(::pipe(ends) == 0);
  const pid_t child = ::fork();
  CHECK(child >= 0);
  if (child == 0) {
    const rlimit no_core{0, 0};
    ::setrlimit(RLIMIT_CORE, &no_core);
    ::dup2(ends[1], STDERR_FILENO);
    const std::string failure = sim::run_seed(options).failure;
    std::fputs(failure.c_str(), stderr);
    ::_exit(failure.empty() ? 0 : 1);
  }
  ::close(ends[1]);
  std::string said;
  char buffer[4096];
  for (ssize_t size = 0; (size = ::read(ends[0], buffer, sizeof buffer)) > 0;)
    said.append(buffer, static_cast<std::size_t>(size));
  ::close(ends[0]);
  int status = 0;
  CHECK(::waitpid(child, &status, 0) == child);
  if (status == 0) return std::nullopt;
  CHECK(!said.empty());  // a process that was killed has found nothing
  return said.substr(0, said.find('\n'));
}

// Tries one seed after the other, and says which is the first to fail.
bool find(const PlantedBug& bug, std::uint64_t first, std::uint64_t count) {
  planted = bug.name;
  sim::RunOptions options = bug.options;
  for (options.seed = first; options.seed < first + count; ++options.seed) {
    const std::optional<std::string> failure = failure_of(options);
    if (!failure || failure->find(bug.found_by) == std::string::npos) continue;
    std::printf("%-26s seed %llu: %s\n", bug.name.data(), static_cast<unsigned long long>(options.seed),
                failure->c_str());
    return true;
  }
  std::printf("%-26s NOT FOUND: %s\n", bug.name.data(), bug.meaning.data());
  return false;
}

}  // namespace

bool base::is_planted(std::string_view bug) { return bug == planted; }

int main(int argc, char** argv) {
  base::set_level(base::Level::kOff);
  int tried = 0;
  int missed = 0;
  for (const PlantedBug& bug : kBugs) {
    if (argc > 1 && bug.name != argv[1]) continue;
    ++tried;
    if (!find(bug, argc > 2 ? std::stoull(argv[2]) : 1, argc > 3 ? std::stoull(argv[3]) : kSeedsMax)) ++missed;
    std::fflush(stdout);
  }
  std::printf("%d planted bugs, %d not found\n", tried, missed);
  return tried > 0 && missed == 0 ? 0 : 1;
}
