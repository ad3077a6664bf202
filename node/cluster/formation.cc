// The first start, carried out (ARCHITECTURE 6.2).
#include "node/cluster/formation.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/random.h"
#include "node/cluster/first_start_wait.h"
#include "node/storage/recovery.h"

namespace node {
namespace {

using base::Index;
using base::Status;

constexpr int kElectionTicksMin = 3;
constexpr base::Micros kFullRetry = 500 * base::kMillisecond;  // a full disk is asked again for the first entry

raft::MemberInfo own_info(const Config& config, base::Member self) {
  raft::MemberInfo info{self, "", ""};
  if (const NodeAddress* address = config.self()) {
    info.raft_addr = address->raft_addr;
    info.api_addr = address->api_addr;
  }
  info.kv_weight = static_cast<std::uint8_t>(config.kv_weight);
  return info;
}

base::Entry first_entry(const raft::Configuration& configuration) {
  return {{base::Term{1}, Index{1}}, base::EntryKind::kConfig, base::share(raft::encode(configuration))};
}

raft::Configuration configuration_of_one(const Site& site) {
  raft::Configuration configuration;
  configuration.voters.push_back(own_info(site.config, site.self));
  configuration.format = site.format_max();  // every member understands it
  return configuration;
}

}  // namespace

Bootstrap::Options bootstrap_options(const Site& site, const Meta& meta, const wal::Recovered& log, HeldData held) {
  Bootstrap::Options options;
  options.held = std::move(held);
  options.self = site.self;
  for (const NodeAddress& address : site.config.nodes)
    options.nodes.push_back({{address.id, {}}, address.raft_addr, address.api_addr});
  if (site.config.nodes.empty()) options.nodes.push_back({{site.self.id, {}}, "", ""});
  options.waits = first_start_wait(site.config) > 0;
  options.joins = !site.config.join.empty() || (options.waits && meta.others);  // invited before a restart
  options.promise = meta.promise;
  options.cluster = meta.cluster;
  if (!log.entries.empty() && log.entries.front().id.index == Index{1} &&
      log.entries.front().kind == base::EntryKind::kConfig)
    if (auto first = raft::decode_configuration(base::view_of(log.entries.front().payload)))
      options.first = std::move(*first);
  return options;
}

std::string waits_for_data(const Site& site, const Bootstrap& bootstrap) {
  if (!bootstrap.guards_data()) return {};
  const HeldData& held = bootstrap.held();
  std::string who;
  for (const base::NodeId id : bootstrap.holders()) who += (who.empty() ? "" : ", ") + site.node_name(id);
  const std::string cause = held ? "this node holds data that it cannot use: " + held.what
                                 : "data that cannot be used is held by " + who + ", whose status says why";
  if (bootstrap.knows_cluster())
    return cause +
           ". This node joins the cluster of the others when that has a leader; try again. If its majority is "
           "permanently lost, run `hiqlite bootstrap --force -c CONFIG` on a node that still belongs to it";
  return cause +
         ". No empty cluster is formed over it. Start the nodes that can read their data, and this node joins them. "
         "If there is none, " +
         recovery_steps(held ? held.databases : "<data_dir>/db.aside-<suffix>");
}

Status form_alone(const Site& site, MetaFile& file, Meta& meta, wal::Opened& opened) {
  const Ballot ballot{meta.promise.number + 1, meta.incarnation};
  meta.promise = ballot;
  meta.cluster = ballot;
  HQL_TRY(file.write(meta));
  const base::Entry first = first_entry(configuration_of_one(site));
  wal::Append append;
  append.hard_state = raft::encode(raft::HardState{base::Term{1}, {}, {}});
  append.entries.push_back(first);
  wal::Recovered& log = opened.recovered;
  log.hard_state = *append.hard_state;
  log.entries.push_back(first);
  log.sizes.push_back(first.payload->size());
  return opened.log->append_batch({std::move(append)});
}

void Formation::start() {
  if (restored_) make_core(std::move(*std::exchange(restored_, std::nullopt)));
  if (const base::Micros wait = first_start_wait(site_.config); wait > 0 && !bootstrap_.belongs())
    site_.post_after(wait, [this] {
      bootstrap_.end_wait();
      bootstrap_.tick();
      run();
    });
}

void Formation::make_core(raft::Restored restored) {
  const Config& config = site_.config;
  raft::Options options;
  options.self = site_.self;
  options.heartbeat_ticks = 1;
  options.tick_micros = std::max(1, config.heartbeat_ms) * base::kMillisecond;  // the node's tick
  options.election_ticks = std::max(kElectionTicksMin, config.election_timeout_ms / std::max(1, config.heartbeat_ms));
  options.peer_timeout_ticks = static_cast<int>(config.peer_timeout() / options.tick_micros);
  options.seed = base::mix64(site_.boot_nonce);
  driver_.adopt(std::make_unique<raft::Core>(options, std::move(restored)));
  for (const auto& [id, peer] : peers_.all()) driver_.core().peer_up(peer.member);
}

void Formation::run() {
  if (running_ || site_.life.over()) return;
  running_ = true;
  for (bool more = true; more && !site_.life.over();) {
    Bootstrap::Actions actions = bootstrap_.take_actions();
    more = actions.leave || actions.persist_promise || actions.persist_first || actions.join || !actions.sends.empty();
    for (const std::string& note : actions.notes) site_.events.add("bootstrap", note);
    if (actions.leave && driver_.has_core() && !bootstrap_.belongs()) {
      // It never voted (a node without an entry does not), but it has seen terms.
      opened_.recovered.hard_state = raft::encode(raft::HardState{driver_.core().term(), {}, {}});
      driver_.release();
    }
    for (const Bootstrap::Send& send : actions.sends)
      peers_.send(send.to, base::Channel::kControl, FrameKind::kBootstrap, encode(send.message));
    if (actions.persist_promise) {
      const Ballot ballot = *actions.persist_promise;
      const auto promise = [ballot](Meta& meta) {
        meta.promise = ballot;
        meta.cluster = {};
      };
      meta_.change(promise, [this, ballot] {
        bootstrap_.promise_durable(ballot);
        run();
      });
    }
    if (actions.persist_first) take_first(*actions.persist_first);
    if (actions.join) {
      const Ballot cluster = *actions.join;
      meta_.change(
          [cluster](Meta& meta) {
            meta.cluster = cluster;
            meta.others = true;
          },
          [this, cluster] {
            if (bootstrap_.joining() == cluster && !driver_.has_core()) join();
          });
    }
  }
  running_ = false;
  warn_of_waiting();
}

void Formation::warn_of_waiting() {
  std::string why = waits_for_data(site_, bootstrap_);
  if (why.empty() || why == warned_) return;
  site_.events.add("bootstrap", why);
  base::log_warn("node: " + why);
  warned_ = std::move(why);
}

raft::HardState Formation::known_hard_state() const {
  raft::HardState hard;
  if (const base::Bytes& known = opened_.recovered.hard_state; !known.empty())
    if (const auto decoded = raft::decode_hard_state(known)) hard = *decoded;
  hard.commit = {};
  return hard;
}

// The first entry is on the disk before the node says that it belongs.
void Formation::take_first(const Bootstrap::Actions::First& first) {
  const bool alone = site_.config.embedded() && first.configuration.voters.size() == 1;
  const base::Entry entry = first_entry(alone ? configuration_of_one(site_) : first.configuration);
  raft::HardState hard = known_hard_state();
  hard.term = std::max(hard.term, base::Term{1});
  meta_.change(
      [this, &first](Meta& meta) {
        meta.cluster = first.cluster;
        meta.others = meta.others || !site_.config.embedded();
      },
      [this, entry, hard] { write_first(entry, hard); });
}

void Formation::write_first(const base::Entry& entry, const raft::HardState& hard) {
  driver_.with_log(
      [entry, hard](wal::Log& log) {
        wal::Append append;
        append.hard_state = raft::encode(hard);
        append.entries.push_back(entry);
        return log.append_batch({std::move(append)});
      },
      [this, entry, hard](const Status& status) {
        if (site_.life.over()) return;
        if (status) return first_written(entry, hard);
        if (status.error().code != base::Code::kFull) return hub_.log_failed(status.error());
        // Nothing was remembered, and nobody was told.
        site_.post_after(kFullRetry, [this, entry, hard] {
          if (!site_.life.over()) write_first(entry, hard);
        });
      });
}

void Formation::first_written(const base::Entry& entry, const raft::HardState& hard) {
  raft::Restored restored;
  restored.hard = hard;
  restored.entries.push_back(entry);
  restored.sizes.push_back(entry.payload->size());
  limit_votes(opened_, restored);
  const auto configuration = raft::decode_configuration(*entry.payload);
  CHECK(configuration.has_value());
  members_.begin(Index{1}, *configuration);
  make_core(std::move(restored));
  bootstrap_.first_durable();
  if (configuration->voters.size() == 1) driver_.core().campaign();
  run();
  driver_.pump();
  hub_.role_changed();
}

// An empty log that follows the cluster: its leader makes this node a learner, then a voter.
void Formation::join() {
  raft::Restored restored;
  restored.hard = known_hard_state();
  limit_votes(opened_, restored);
  make_core(std::move(restored));
  site_.events.add("bootstrap", "joining cluster " + base::hex16(cluster_id(bootstrap_.joining())));
  driver_.pump();
  hub_.role_changed();
}

void Formation::check_joined() {
  if (bootstrap_.belongs() || !bootstrap_.joining() || !driver_.has_core()) return;
  if (driver_.core().status().last.index == Index{}) return;
  bootstrap_.entry_held();
  run();
}

}  // namespace node
