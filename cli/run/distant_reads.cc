// See distant_reads.h.
#include "cli/run/distant_reads.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "cli/run/child.h"
#include "client/client.h"
#include "client/rpc/queries.h"
#include "node/read/lease_message.h"
#include "node/read/slow_reads.h"

namespace cli {
namespace {

constexpr int kSlowReadsMin = 16;
constexpr base::Micros kStatusEvery = 3 * base::kSecond;
constexpr std::uint32_t kStatusMs = 500;  // a node that stalls delays the end of the launcher by twice that

// A lease must outlast two renewals, and a renewal can take two round trips.
std::int64_t fitting_lease_ms(std::int64_t round_trip_ms) {
  return std::min<std::int64_t>((6 * round_trip_ms + 99) / 100 * 100, node::kReadLeaseTimeMax / base::kMillisecond);
}

}  // namespace

DistantReads::DistantReads(const Parsed& parsed, std::string data_dir)
    : data_dir_(std::move(data_dir)), is_silent_(parsed.has("consistency")) {}

// A node of an earlier release has none of these fields.
base::Result<DistantReads::Reading> DistantReads::ask(const std::string& data_dir) {
  HQL_ASSIGN(status, rpc::brief_status(client::socket_asker(data_dir, kStatusMs, kStatusMs * base::kMillisecond)));
  return Reading{status.value("slow_reads", std::uint64_t{0}), status.value("slow_read_ms", std::int64_t{0}),
                 status.value("read_lease_reason", "")};
}

void DistantReads::tick(base::Lane& asker) {
  take_answer();
  if (is_silent_ || answer_ != nullptr || base::now() < ask_at_) return;
  if (began_ == 0) began_ = base::now();
  ask_at_ = base::now() + kStatusEvery;
  answer_ = std::make_shared<Answer>();
  asker.post([answer = answer_, data_dir = data_dir_] { answer->set(ask(data_dir)); });
}

void DistantReads::finish() {
  take_answer();
  if (!is_silent_ && count_before_ && base::now() - began_ >= kSlowReadsMin * node::SlowReads::kSlow)
    judge(ask(data_dir_));
}

void DistantReads::take_answer() {
  const auto reading = answer_ != nullptr ? answer_->poll() : std::nullopt;
  if (!reading) return;
  answer_ = nullptr;
  judge(*reading);
}

void DistantReads::judge(const base::Result<Reading>& reading) {
  if (!reading || is_silent_) return;  // NodeKeeper reports a node that is gone
  if (!count_before_) count_before_ = reading->count;
  if (reading->count < *count_before_) count_before_ = 0;
  if (reading->count - *count_before_ < kSlowReadsMin) return;
  is_silent_ = true;
  say("each fresh read on this node waits " + std::to_string(reading->round_trip_ms) +
      " ms for a round trip to other nodes. Either allow stale reads with --consistency bounded:<ms>, such as "
      "bounded:1000, or set read_lease_ms = " +
      std::to_string(fitting_lease_ms(reading->round_trip_ms)) +
      " on every node: reads then stay fresh, and writes wait for this node" +
      (reading->lease_reason.empty() ? "" : ". At present " + reading->lease_reason));
}

}  // namespace cli
