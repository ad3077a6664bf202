// Webhook: tells a server outside of the cluster which rows have changed (cdc.md, "Webhook"). The node that leads does it. How far the server
// has everything is in the shared state, so the next leader goes on there: it hears everything at least once.
//
//   feed --> WebhookQueue --> POST, again until the server says 2xx --> position into the shared state
//
// It has a thread of its own, which may wait. server/api_server.cc starts and stops it.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "net/http_client.h"
#include "node/node.h"
#include "server/changes/consumer.h"
#include "server/changes/feeds.h"
#include "server/changes/webhook_place.h"

namespace changes {

// What the feed has told and the server has not got yet. The thread of the feed fills it, that of the webhook empties it.
class WebhookQueue final : public Consumer {
 public:
  WebhookQueue(std::string database, TableNames tables, std::optional<base::Index> from)
      : database_(std::move(database)), tables_(std::move(tables)), from_(from) {}

  struct Batch {
    base::Index begun;                // what came after this entry is told; 0: it has not begun
    std::vector<std::string> events;  // JSON
    std::optional<base::Index>
        position;  // with them the server has everything up to here; nothing: only a part of a commit is in it
    std::optional<base::Error> ended;  // after the last event; then begin another queue
    std::optional<Gap> gap;            // it has not begun, because its position is too old
  };
  // Waits for something until `deadline`.
  Batch next(base::Micros deadline);
  void leave();

  [[nodiscard]] std::optional<base::Index> from() const override { return from_; }
  void begin(base::Index position) override;
  [[nodiscard]] bool ready() override;
  void take(const Event& event) override;
  void idle(base::Index position) override;
  void end(const base::Error& why) override;
  void refuse(const Gap& gap) override;
  [[nodiscard]] bool gone() override;

 private:
  struct Told {
    std::string json;
    std::optional<base::Index> position;
  };
  const std::string database_;
  const TableNames tables_;
  const std::optional<base::Index> from_;
  base::Mutex mutex_;
  base::CondVar changed_;
  std::deque<Told> events_ GUARDED_BY(mutex_);
  std::size_t size_ GUARDED_BY(mutex_) = 0;
  base::Index begun_ GUARDED_BY(mutex_);
  std::optional<base::Index> position_ GUARDED_BY(mutex_);  // with all that was told so far
  std::optional<base::Error> ended_ GUARDED_BY(mutex_);
  std::optional<Gap> gap_ GUARDED_BY(mutex_);
  bool half_ GUARDED_BY(mutex_) = false;  // of a commit
  bool left_ GUARDED_BY(mutex_) = false;
};

class Webhook {
 public:
  // Both must outlive this object.
  Webhook(node::Node& node, Feeds& feeds, WebhookSettings settings);
  ~Webhook() { stop(); }
  Webhook(const Webhook&) = delete;
  Webhook& operator=(const Webhook&) = delete;

  [[nodiscard]] const WebhookSettings& settings() const { return settings_; }
  // Does nothing without `webhook_url`.
  void start();
  // Ends a request that is on its way. Idempotent.
  void stop();

 private:
  void run();
  void turn();
  base::Status post(const std::string& body);
  bool post_until_taken(const std::string& body);
  bool remember(base::Index position);
  bool listen();
  void leave();
  bool hand_over(const Gap& gap);
  void report_loss(const Gap& gap);
  [[nodiscard]] bool leads() const;
  void pause(base::Micros time);

  node::Node& node_;
  Feeds& feeds_;
  const WebhookSettings settings_;
  std::atomic<bool> stopping_{false};
  base::Mutex mutex_;
  base::CondVar woken_;
  std::unique_ptr<base::ThreadLane> lane_;

  // lane_.
  net::HttpClient client_;
  std::shared_ptr<WebhookQueue> queue_;  // shared with its feed
  base::Index remembered_;
  base::Micros remembered_at_ = 0;
  base::Micros began_ = 0;
  base::Index handed_over_at_;  // the position for which `hand_overs_` were tried
  std::size_t hand_overs_ = 0;
  bool told_trouble_ = false;
};

// "sha256=<hex>": HMAC-SHA256 of the body.
std::string signature_of(const std::string& secret, const std::string& body);

}  // namespace changes
