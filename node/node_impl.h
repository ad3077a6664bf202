// NodeImpl: the node (node/node.h): joins its parts (node/rooms.h) and gives each of them its turn. Private to node/.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "node/cluster/peer_vitals.h"
#include "node/rooms.h"
#include "node/write/rate_limit.h"

namespace node {

class NodeImpl final : public Node, public Hub {
 public:
  NodeImpl(Parts parts, Config config, DataDir data_dir);

  base::Member self() const override { return site_.self; }
  std::uint64_t boot_nonce() const override { return site_.boot_nonce; }
  base::Status attach(pages::ImageFactory& images, ExecutorFactory& executors, base::Transport* transport) override;
  void start() override;
  void stop(std::function<void()> done) override;

  void execute_for(vfs::Client client, const std::string& database, base::Bytes body, base::Micros deadline,
                   std::function<void(base::Result<ExecuteReply>)> done) override;
  void apply(cache::Command command, base::Micros deadline,
             std::function<void(base::Result<cache::Applied>)> done) override;
  void reserve_command(base::Micros deadline, std::function<void(CommandTicket)> done) override;
  void apply_reserved(cache::Command command, CommandTicket ticket, base::Micros deadline,
                      std::function<void(base::Result<cache::Applied>)> done) override;
  void find_command(CommandTicket ticket, base::Micros deadline, FoundCommand done) override;
  void follow(const cache::Command& command, base::Micros deadline, std::function<void(base::Status)> done) override {
    rooms_->reads.follow(command, deadline, std::move(done));
  }
  void read_entry(const std::string& cache, const std::string& key, base::Micros deadline,
                  std::function<void(base::Result<cache::SharedEntry>)> done) override {
    rooms_->reads.read_entry(cache, key, deadline, std::move(done));
  }
  void read_many(std::optional<std::string> cache, base::Micros deadline, std::function<void(cache::State&)> look,
                 std::function<void(base::Status)> done) override {
    rooms_->reads.read_many(std::move(cache), deadline, std::move(look), std::move(done));
  }
  std::uint64_t failed_commands() override { return rooms_->databases.failed_commands(); }
  void lock(LockWish wish, std::function<void(base::Result<std::optional<std::uint64_t>>)> done) override;
  void listen(std::uint64_t connection, const std::string& topic, std::function<void(base::Status)> done) override;
  void unlisten(std::uint64_t connection, const std::string& topic, std::function<void(base::Status)> done) override;
  void poll(std::uint64_t connection, base::Micros deadline,
            std::function<void(base::Result<std::optional<Delivery>>)> done) override;
  void stop_waiting(std::uint64_t connection) override;
  void connection_closed(std::uint64_t connection) override;
  void drop_database(const std::string& name, base::Micros deadline, std::function<void(base::Status)> done) override;
  void transfer_leader(base::NodeId to, base::Micros deadline,
                       std::function<void(base::Result<base::NodeId>)> done) override;
  void change_member(MemberOrder order, base::Micros deadline, std::function<void(base::Status)> done) override;
  void wait_applied(base::Index index, base::Micros deadline, std::function<void(base::Status)> done) override;
  void wait_readable(const std::string& database, base::Index index, base::Micros deadline,
                     std::function<void(base::Status)> done) override;
  bool may_open(const std::string& name, base::DatabaseId db) override {
    return rooms_ && rooms_->databases.may_open(name, db);
  }
  void wait_healthy(base::Micros deadline, std::function<void(base::Status)> done) override;
  void snapshot(std::function<void(base::Result<base::Index>)> done) override;
  void compact(std::uint64_t keep, base::Index read, std::function<void(base::Result<base::Index>)> done) override;
  void close_door() override { rooms_->pending.door().close(); }
  void open_door() override { rooms_->pending.door().open(); }
  void begin_backup(std::function<void(base::Result<BackupRecord>)> done) override;
  void end_backup() override;
  void view_database(base::DatabaseId db,
                     std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) override;
  void read_committed(base::Index first, std::size_t bytes_max,
                      std::function<void(base::Result<std::vector<base::Entry>>)> done) override;
  void force_bootstrap(Force how, std::function<void(base::Result<std::string>)> done) override;
  NodeStatus status() override;
  KeyValues& key_values() override { return rooms_->key_values; }
  std::vector<DatabaseStatus> databases(base::DatabaseId after, std::size_t max) override;
  std::shared_ptr<cache::State> shared() override { return rooms_->databases.shared_for_readers(); }
  base::Micros replicated_now() override { return rooms_->databases.replicated_now(); }
  base::Index decided() override { return rooms_->databases.committed(); }
  base::Index applied() override { return rooms_->databases.applied(); }
  base::Index readable() override;
  std::vector<Event> events(std::uint64_t since) override { return site_.events.since(since); }
  void visit_requests(const RequestVisitor& visit) override { rooms_->statements.visit_requests(visit); }
  base::Term cancel_request(const base::Origin& request, const base::Error& why) override {
    return site_.life.over() ? base::Term() : rooms_->statements.cancel(request, why);
  }
  bool confirm_cancel(const base::Origin& request, base::Term term, const base::Error& why) override {
    return !site_.life.over() && rooms_->statements.confirm_cancel(request, term, why);
  }
  bool send_activity(base::NodeId to, base::ByteView message) override;
  void on_activity(std::function<void(base::NodeId, base::ByteView)> hear) override {
    hear_activity_ = std::move(hear);
  }
  void tell_vitals(const std::string& word) override;
  std::map<base::NodeId, std::string> peer_vitals() const override { return vitals_.all(); }
  void note(std::string kind, std::string text) override { site_.events.add(std::move(kind), std::move(text)); }
  raft::Status raft_status() override;
  const Config& config() const override { return site_.config; }
  std::shared_ptr<const Config> live_config() const override { return site_.live_config(); }
  std::optional<base::DatabaseId> database_id(const std::string& name) override;
  void lane_failed(const std::string& lane, const std::string& what) noexcept override;
  void peer_trouble(const base::Error& why) override;
  // node/invariants.h
  void check_invariants() const;
  [[nodiscard]] base::Micros read_lease_left() const { return rooms_ ? rooms_->read_lease.left() : 0; }

  // vfs::OwnerGate, any thread.
  base::Status still_alive() override { return site_.life.still_alive(); }
  base::Status can_publish() override { return rooms_->disk_room.status(); }
  void acquire_lease(base::DatabaseId db, std::function<void(base::Result<vfs::Grant>)> done) override;
  bool leased_elsewhere(base::DatabaseId db) override;
  bool is_held_by_migration(const std::string& database) override { return rooms_->databases.is_held(database); }
  bool holds_lease(base::DatabaseId db, const vfs::Grant& grant) override;
  bool lease_is_called_back(base::DatabaseId db) override;
  bool resume_lease(base::DatabaseId db, base::LeaseId lease) override;
  void release_lease(base::DatabaseId db, base::LeaseId lease, bool wrote) override;
  void submit(vfs::Submission submission, std::function<void(vfs::Outcome)> done) override;
  base::Origin new_origin(base::DatabaseId) override { return site_.next_origin(); }
  void submit_part(pages::TxPart part, base::Micros deadline, std::function<void(base::Status)> done) override;
  void abort_chain(const pages::TxAbort& chain) override;
  void create_database(pages::CreateDatabase create, base::Micros deadline,
                       std::function<void(base::Result<base::DatabaseId>)> done) override;
  void barrier(base::Micros deadline, std::function<void(base::Result<base::Index>)> done) override;
  base::Micros fresh_for(const vfs::ReadLevel& level) override { return rooms_->freshness.fresh_for(level); }
  void freshen(const std::string& database, const vfs::ReadLevel& level, base::Micros deadline,
               std::function<void(base::Status)> done) override;
  bool is_visible(base::Index index) override { return rooms_->acknowledgements.is_visible(index); }
  void when_visible(base::Index index, base::Task done) override;
  void find_database(const std::string& database, vfs::Purpose purpose, base::Micros deadline,
                     std::function<void(vfs::Presence)> done) override {
    rooms_->lookups.find(database, purpose, deadline, std::move(done));
  }
  void hold_log(std::function<void(base::Status)> held) override;
  void release_log() override;
  void met_full_disk() override { rooms_->disk_room.met_full(); }
  bool log_synced() override { return !site_.life.broken() && data_dir_.opened.log->synced(); }
  base::Micros now() override { return site_.now(); }
  base::Micros commit_timeout() override { return site_.config.commit_timeout_ms * base::kMillisecond; }
  vfs::PipelineMode pipeline() override {
    return vfs::parse_pipeline_mode(site_.config.pipeline).value_or(vfs::PipelineMode::kSafe);
  }

  // base::TransportHandler
  base::Bytes make_hello() override { return encode(rooms_->peers.hello()); }
  base::Status on_up(const base::PeerInfo& peer) override;
  void on_down(base::NodeId peer) override;
  void on_gone(base::NodeId peer) override;
  void on_frame(base::NodeId peer, base::Channel channel, base::ByteView frame) override;

 private:
  // Hub
  void log_failed(const base::Error& why) override;
  void end(Phase phase, const base::Error& why) override;
  void serve_no_more(const base::Error& why) override;
  void role_changed() override;
  void progressed() override;
  void lease_missing() override { rooms_->lease_exchange.ask(); }
  void lease_due(base::DatabaseId db) override { rooms_->lease_exchange.review(db); }
  void read_lease_renewed() override { rooms_->freshness.update(); }
  bool lags() const override { return rooms_->health.lags(); }
  bool has_marked_session() const override { return !rooms_->renewals.marked().empty(); }
  base::Error unavailable() const override;

  static base::Status begin_copied_log(const Meta& meta, wal::Opened& opened);
  base::Status recover(pages::ImageFactory& images, bool belongs);
  Driver::Hooks driver_hooks();
  void begin();
  void tick();
  void tick_core();
  void check_members();
  void on_committed(const base::Entry& entry);
  void on_raft(const Peer& from, const Frame& frame);
  void on_read_lease(const Peer& from, const Frame& frame);
  // `done`, held back until no node can read without the write that it reports. On the loop lane, when the write begins.
  template <class Answer>
  std::function<void(Answer)> acknowledging(std::function<void(Answer)> done);
  void note_requesters(const std::vector<base::Entry>& entries);
  void try_lead();
  void settle();
  void break_off(const std::string& lane, const std::string& what);
  // Runs `begin` when the rate allows it, or `refuse` when that is not before `deadline`.
  void begin_command(cache::Command command, std::optional<CommandTicket> ticket, base::Micros deadline,
                     std::function<void(base::Result<cache::Applied>)> done);
  void paced(RateLimit& rate, base::Micros deadline, base::Task begin,
             const std::function<void(const base::Error&)>& refuse, std::uint32_t count = 1);

  DataDir data_dir_;
  Site site_;
  base::Transport* transport_ = nullptr;
  std::unique_ptr<Rooms> rooms_;  // from attach() on
  PeerVitals vitals_;
  std::function<void(base::NodeId, base::ByteView)> hear_activity_;
  RateLimit database_rate_;
  RateLimit cache_rate_;
  base::Micros members_checked_at_ = 0;
  base::Micros tell_full_at_ = 0;
  base::Micros requesters_until_ = 0;  // until then new entries may carry requests of other nodes
};

}  // namespace node
