// sim: runs seeds of the simulator and prints the first failure with the command that repeats it.
//   sim --seed N [--seeds K] [--nodes n] [--steps m] [--log-sync immediate|interval_<ms>] [--log-keep bytes]
//       [--spares hosts] [--rot] [--pipeline] [--trace]
#include <cstdio>
#include <cstdlib>
#include <string>

#include "base/log.h"
#include "tests/sim/sim_run.h"

namespace {

int usage() {
  std::fprintf(stderr,
               "usage: sim --seed N [--seeds K] [--nodes n] [--steps m] [--log-sync immediate|interval_<ms>] "
               "[--log-keep bytes] [--spares hosts] [--rot] [--pipeline] [--trace]\n");
  return 2;
}

// False when something has never happened. `all`: there were seeds enough for what is rare.
bool report_pipeline(const sim::PipelineCounts& counts, bool all) {
  const struct {
    std::uint64_t count;
    const char* what;
    bool rare;
  } rows[] = {{counts.committed, "committed", false},
              {counts.companions, "shared an entry", false},
              {counts.successors, "began on pending pages", false},
              {counts.waited, "waited for them", false},
              {counts.failed_successors, "failed with them", true},
              {counts.proposed_again, "were proposed again", true},
              {counts.unknown, "unknown", true},
              {counts.unpublished, "not published in time", true}};
  bool enough = true;
  std::printf("transactions in the pipeline");
  for (const auto& row : rows) {
    std::printf("%s %llu %s", &row == rows ? ":" : ",", static_cast<unsigned long long>(row.count), row.what);
    if (row.count == 0 && (all || !row.rare)) enough = false;
  }
  std::printf(enough ? "\n" : "\none of these never happened: the run proves little\n");
  return enough;
}

}  // namespace

int main(int argc, char** argv) {
  base::set_level(base::Level::kOff);  // errors of nodes that die are part of the run
  sim::RunOptions options;
  std::uint64_t seeds = 1;
  for (int i = 1; i < argc; ++i) {
    const std::string name = argv[i];
    if (name == "--trace") {
      options.trace = true;
      continue;
    }
    if (name == "--rot") {
      options.rot = true;
      continue;
    }
    if (name == "--pipeline") {
      options.pipeline = true;
      continue;
    }
    if (i + 1 >= argc) return usage();
    if (name == "--log-sync") {
      options.log_sync = argv[++i];
      continue;
    }
    char* end = nullptr;
    const std::uint64_t value = std::strtoull(argv[++i], &end, 10);
    if (end == argv[i] || *end != '\0') return usage();
    if (name == "--seed") {
      options.seed = value;
    } else if (name == "--seeds") {
      seeds = value;
    } else if (name == "--log-keep") {
      options.log_keep = value;
    } else if (name == "--spares") {
      options.spares = static_cast<int>(value);
    } else if (name == "--nodes") {
      options.nodes = static_cast<int>(value);
    } else if (name == "--steps") {
      options.steps = static_cast<int>(value);
    } else {
      return usage();
    }
  }
  if (options.nodes < 1 || options.nodes > 9) return usage();
  sim::RunResult total;
  const std::uint64_t last = options.seed + seeds;
  for (; options.seed < last; ++options.seed) {
    const sim::RunResult result = sim::run_seed(options);
    if (!result.failure.empty()) {
      std::printf(
          "seed %llu failed: %s\nrepeat: sim --seed %llu --nodes %d --steps %d --log-sync %s --log-keep %llu --spares "
          "%d%s%s --trace\n",
          static_cast<unsigned long long>(options.seed), result.failure.c_str(),
          static_cast<unsigned long long>(options.seed), options.nodes, options.steps, options.log_sync.c_str(),
          static_cast<unsigned long long>(options.log_keep), options.spares, options.rot ? " --rot" : "",
          options.pipeline ? " --pipeline" : "");
      return 1;
    }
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
    total.trace ^= result.trace;
    total.shared += result.shared;
    total.pipeline += result.pipeline;
  }
  std::printf(
      "%llu seeds, %d nodes: %llu writes acknowledged, %llu refused, %llu unknown, %llu votes, %llu databases "
      "ahead of their log, %llu copies, %llu tasks, trace %016llx\n"
      "%llu promises held against the disk; %llu frames lost, %llu doubled or overtaken, %llu belated\n"
      "%llu changes of members, %llu bytes rotten\n",
      static_cast<unsigned long long>(seeds), options.nodes, static_cast<unsigned long long>(total.acked),
      static_cast<unsigned long long>(total.refused), static_cast<unsigned long long>(total.unknown),
      static_cast<unsigned long long>(total.votes), static_cast<unsigned long long>(total.ahead),
      static_cast<unsigned long long>(total.copies), static_cast<unsigned long long>(total.tasks),
      static_cast<unsigned long long>(total.trace), static_cast<unsigned long long>(total.promises),
      static_cast<unsigned long long>(total.lost), static_cast<unsigned long long>(total.strays),
      static_cast<unsigned long long>(total.belated), static_cast<unsigned long long>(total.member_changes),
      static_cast<unsigned long long>(total.rot));
  const sim::SharedCounts& shared = total.shared;
  std::printf(
      "%llu calls of the shared state; %llu transactions had their lock, %llu had lost it; %llu puts came too late; "
      "%llu messages heard, %llu gaps; %llu states compared; %llu histories were too hard to check\n",
      static_cast<unsigned long long>(shared.calls), static_cast<unsigned long long>(shared.guarded),
      static_cast<unsigned long long>(shared.fenced), static_cast<unsigned long long>(shared.too_late),
      static_cast<unsigned long long>(shared.heard), static_cast<unsigned long long>(shared.gaps),
      static_cast<unsigned long long>(shared.states), static_cast<unsigned long long>(shared.undecided));
  if (options.pipeline && !report_pipeline(total.pipeline, seeds >= 10 && options.nodes > 1)) return 1;
  if (total.acked == 0) {
    std::printf("nothing was acknowledged: the run proves nothing\n");
    return 1;
  }
  if (seeds >= 50 && options.nodes > 1 &&
      (total.promises == 0 || total.lost == 0 || total.strays == 0 || total.belated == 0)) {
    std::printf("the network was too kind: the run proves little\n");
    return 1;
  }
  return 0;
}
