// sim: runs seeds of the simulator and prints the first failure with the command that repeats it.
// A search of 50 seeds or more also fails if it never reaches a case that its options are for.
// With --tasks it ends early: when so many tasks have run, and each case is reached.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <tuple>

#include "base/bytes.h"
#include "base/log.h"
#include "tests/sim/sim_run.h"

namespace {

using sim::RunOptions;
using sim::RunResult;

constexpr const char* kUsage =
    "usage: sim --seed N [--seeds K] [--tasks T] [--nodes n] [--steps m] [--storm m] [--log-sync "
    "immediate|interval_<ms>] "
    "[--log-keep bytes] [--spares hosts] [--read-lease ms] [--rot] [--old-libraries] [--brief] [--trace]\n";
constexpr std::uint64_t kSeedsForCases = 50;

struct Search {
  RunOptions options;  // with the first seed
  std::uint64_t seeds = 1;
  std::optional<std::uint64_t> tasks;
};

std::optional<Search> parse(int argc, char** argv) {
  Search search;
  RunOptions& options = search.options;
  for (int i = 1; i < argc; ++i) {
    const std::string name = argv[i];
    bool* const flag = name == "--trace"           ? &options.trace
                       : name == "--brief"         ? &options.brief
                       : name == "--rot"           ? &options.rot
                       : name == "--old-libraries" ? &options.old_libraries
                                                   : nullptr;
    if (flag != nullptr) {
      *flag = true;
      continue;
    }
    if (i + 1 >= argc) return std::nullopt;
    if (name == "--log-sync") {
      options.log_sync = argv[++i];
      continue;
    }
    char* end = nullptr;
    const std::uint64_t value = std::strtoull(argv[++i], &end, 10);
    if (end == argv[i] || *end != '\0') return std::nullopt;
    if (name == "--seed") {
      options.seed = value;
    } else if (name == "--seeds") {
      search.seeds = value;
    } else if (name == "--tasks") {
      search.tasks = value;
    } else if (name == "--log-keep") {
      options.log_keep = value;
    } else if (name == "--spares") {
      options.spares = static_cast<int>(value);
    } else if (name == "--nodes") {
      options.nodes = static_cast<int>(value);
    } else if (name == "--read-lease") {
      options.read_lease_ms = static_cast<int>(value);
    } else if (name == "--storm") {
      options.storm = static_cast<int>(value);
    } else if (name == "--steps") {
      options.steps = static_cast<int>(value);
    } else {
      return std::nullopt;
    }
  }
  return options.nodes >= (options.brief ? 3 : 1) && options.nodes <= 9 ? std::optional(search) : std::nullopt;
}

// For the seed that runs now. A failed CHECK ends the process, so a signal handler may have to print it.
std::string how_to_repeat;

void prepare_how_to_repeat(const RunOptions& options) {
  how_to_repeat = "repeat: sim --seed " + std::to_string(options.seed) + " --nodes " + std::to_string(options.nodes) +
                  " --steps " + std::to_string(options.steps) + " --storm " + std::to_string(options.storm) +
                  " --log-sync " + options.log_sync + " --log-keep " + std::to_string(options.log_keep) + " --spares " +
                  std::to_string(options.spares) + " --read-lease " + std::to_string(options.read_lease_ms) +
                  (options.rot ? " --rot" : "") + (options.old_libraries ? " --old-libraries" : "") +
                  (options.brief ? " --brief" : "") + " --trace\n";
}

void on_abort(int) { std::ignore = ::write(STDERR_FILENO, how_to_repeat.data(), how_to_repeat.size()); }

// A case that the search is for and has not reached; null: there is none.
const char* missing_case(const Search& search, const RunResult& total) {
  const RunOptions& options = search.options;
  const sim::PipelineCounts& pipeline = total.pipeline;
  const bool short_logs = options.log_keep < RunOptions().log_keep;
  const bool interval = options.log_sync != "immediate";
  const bool plain =
      options.nodes == 3 && options.spares == 0 && !options.rot && !options.old_libraries && !short_logs && !interval;
  // A search with a budget leaves the rare cases to the plain mode, whose seeds are the cheapest.
  const bool rare = !options.brief && options.nodes > 1 && (plain || !search.tasks);
  const struct {
    bool wanted;
    std::uint64_t count;
    const char* what;
  } cases[] = {{true, pipeline.companions, "transactions share an entry"},
               {true, pipeline.successors, "a transaction begins on pending pages"},
               {true, pipeline.waited, "a transaction waits for the pending pages on which it began"},
               {true, pipeline.waited_to_begin, "a transaction begins after its predecessors are published"},
               {!options.brief, total.under_leases, "a write is acknowledged while a read lease lasts"},
               {rare, pipeline.results_confirmed, "a result without a commit waits for its base"},
               {rare, pipeline.results_failed, "a result without a commit fails with its base"},
               {rare, pipeline.doomed_by_reader, "a reader dooms the holder of the write lock"},
               {rare, pipeline.failed_successors, "a transaction fails with the one before it"},
               {rare, pipeline.proposed_again, "a group is proposed again"},
               {rare, pipeline.unknown, "the outcome of a group is unknown"},
               {rare, pipeline.unpublished, "a group is not published in time"},
               {rare, total.promises, "a frame is held against the disk"},
               {rare, total.lost, "a frame is lost"},
               {rare, total.strays, "a frame is doubled or overtaken"},
               {rare, total.belated, "a frame comes over a later connection"},
               {options.old_libraries, pipeline.of_old_libraries, "an old library commits"},
               {interval && options.nodes >= 3, total.ahead, "a database is ahead of its log"},
               {short_logs && options.nodes > 1, total.copies, "a node installs a snapshot"},
               {options.spares > 0, total.member_changes, "the members change"},
               {options.rot && options.nodes >= 3, total.rot, "a disk changes a byte"}};
  for (const auto& each : cases)
    if (each.wanted && each.count == 0) return each.what;
  return nullptr;
}

void add(RunResult& total, const RunResult& result) {
  total.acked += result.acked;
  total.refused += result.refused;
  total.unknown += result.unknown;
  total.tasks += result.tasks;
  total.votes += result.votes;
  total.ahead += result.ahead;
  total.copies += result.copies;
  total.member_changes += result.member_changes;
  total.rot += result.rot;
  total.promises += result.promises;
  total.lost += result.lost;
  total.strays += result.strays;
  total.belated += result.belated;
  total.under_leases += result.under_leases;
  total.trace ^= result.trace;
  total.shared += result.shared;
  total.pipeline += result.pipeline;
}

struct Count {
  std::uint64_t count;
  const char* what;
};

void print(const char* subject, std::initializer_list<Count> counts) {
  std::printf("%s", subject);
  for (const Count& each : counts)
    std::printf("%s %llu %s", &each == counts.begin() ? ":" : ",", static_cast<unsigned long long>(each.count),
                each.what);
  std::printf("\n");
}

void report(std::uint64_t seeds, const RunResult& total) {
  const sim::SharedCounts& shared = total.shared;
  const sim::PipelineCounts& pipeline = total.pipeline;
  print(("trace " + base::hex16(total.trace)).c_str(), {{seeds, "seeds"}, {total.tasks, "tasks"}});
  print("writes", {{total.acked, "acknowledged"},
                   {total.refused, "refused"},
                   {total.unknown, "unknown"},
                   {total.under_leases, "under read leases"}});
  print("transactions", {{pipeline.committed, "committed in the pipeline"},
                         {pipeline.companions, "shared an entry"},
                         {pipeline.successors, "began on pending pages"},
                         {pipeline.waited, "waited for them"},
                         {pipeline.waited_to_begin, "waited before they began"},
                         {pipeline.failed_successors, "failed with them"},
                         {pipeline.results_confirmed, "results without a commit confirmed"},
                         {pipeline.results_failed, "not confirmed"},
                         {pipeline.doomed_by_reader, "doomed by a reader"},
                         {pipeline.proposed_again, "were proposed again"},
                         {pipeline.unknown, "unknown"},
                         {pipeline.unpublished, "not published in time"},
                         {pipeline.of_old_libraries, "committed by old libraries"}});
  print("nodes", {{total.votes, "votes"},
                  {total.ahead, "databases ahead of their log"},
                  {total.copies, "copies"},
                  {total.member_changes, "changes of members"},
                  {total.rot, "bytes rotten"}});
  print("frames", {{total.promises, "held against the disk"},
                   {total.lost, "lost"},
                   {total.strays, "doubled or overtaken"},
                   {total.belated, "belated"}});
  print("shared state", {{shared.calls, "calls"},
                         {shared.guarded, "transactions had their lock"},
                         {shared.fenced, "had lost it"},
                         {shared.too_late, "puts came too late"},
                         {shared.heard, "messages heard"},
                         {shared.gaps, "gaps"},
                         {shared.states, "states compared"},
                         {shared.undecided, "histories were too hard to check"}});
}

}  // namespace

int main(int argc, char** argv) {
  base::set_level(base::Level::kOff);  // errors of nodes that die are part of the run
  const std::optional<Search> search = parse(argc, argv);
  if (!search) {
    std::fputs(kUsage, stderr);
    return 2;
  }
  std::signal(SIGABRT, on_abort);
  RunResult total;
  std::uint64_t seeds = 0;
  for (RunOptions options = search->options; seeds < search->seeds; ++options.seed, ++seeds) {
    if (search->tasks && total.tasks >= *search->tasks && missing_case(*search, total) == nullptr) break;
    prepare_how_to_repeat(options);
    const RunResult result = sim::run_seed(options);
    if (!result.failure.empty()) {
      std::printf("seed %llu failed: %s\n%s", static_cast<unsigned long long>(options.seed), result.failure.c_str(),
                  how_to_repeat.c_str());
      return 1;
    }
    add(total, result);
  }
  report(seeds, total);
  const char* missing = search->seeds >= kSeedsForCases ? missing_case(*search, total) : nullptr;
  if (total.acked == 0) missing = "a write is acknowledged";
  if (missing != nullptr) std::printf("the search proves little, since it never reached this case: %s\n", missing);
  return missing == nullptr ? 0 : 1;
}
