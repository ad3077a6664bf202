// See webhook.h.
#include "server/changes/webhook.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "base/text/json_writer.h"
#include "cache/answers.h"
#include "node/config/config_keys.h"
#include "server/backup/answer.h"
#include "server/changes/followed.h"

namespace changes {

using base::Index;
using base::Micros;
using base::Status;

namespace {

constexpr std::size_t kQueueMax = std::size_t{4} << 20;  // bytes that wait; the feed keeps the rest
constexpr std::size_t kBatchMax = std::size_t{1} << 20;
constexpr std::size_t kBatchEvents = 1000;
constexpr Micros kLook = base::kSecond;  // whether this node leads
constexpr Micros kPauseMin = base::kSecond / 4;
constexpr Micros kPauseMax = 60 * base::kSecond;
constexpr long kAnswerSeconds = 15;
constexpr Micros kIdleRemembered = 30 * base::kSecond;  // the position moves on also when other databases are written
constexpr Micros kEverywhereMax = 60 * base::kSecond;
constexpr Micros kCommandMax = 10 * base::kSecond;
constexpr std::size_t kHandOversMax = 5;  // for one position; then the changes count as lost

using base::now;

}  // namespace

std::string signature_of(const std::string& secret, const std::string& body) {
  std::array<unsigned char, 32> hash{};
  CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(body.data()), body.size(), hash.data(), nullptr) != nullptr);
  return "sha256=" + base::hex(std::as_bytes(std::span(hash)));
}

// --- the queue -------------------------------------------------------------------------------------------------------------------

void WebhookQueue::begin(Index position) {
  const base::MutexLock lock(mutex_);
  begun_ = position;
  position_ = position;
  changed_.notify_all();
}

void WebhookQueue::idle(Index position) {
  const base::MutexLock lock(mutex_);
  position_ = position;
}

bool WebhookQueue::ready() {
  const base::MutexLock lock(mutex_);
  return size_ < kQueueMax;
}

void WebhookQueue::take(const Event& event) {
  const base::MutexLock lock(mutex_);
  if (concerns(event, tables_) || half_) {
    half_ = event.more;
    Told told{to_json(event, database_, tables_), {}};
    if (!event.more) told.position = event.index;
    size_ += told.json.size();
    events_.push_back(std::move(told));
  }
  if (!event.more) position_ = event.index;
  changed_.notify_all();
}

void WebhookQueue::end(const base::Error& why) {
  const base::MutexLock lock(mutex_);
  ended_ = why;
  changed_.notify_all();
}

void WebhookQueue::refuse(const Gap& gap) {
  const base::MutexLock lock(mutex_);
  gap_ = gap;
  changed_.notify_all();
}

bool WebhookQueue::gone() {
  const base::MutexLock lock(mutex_);
  return left_;
}

void WebhookQueue::leave() {
  const base::MutexLock lock(mutex_);
  left_ = true;
}

WebhookQueue::Batch WebhookQueue::next(Micros deadline) {
  Batch batch;
  const base::MutexLock lock(mutex_);
  while (events_.empty() && !ended_ && !gap_ && now() < deadline) changed_.wait_until(mutex_, deadline);
  batch.begun = begun_;
  std::size_t size = 0;
  while (!events_.empty() && size < kBatchMax && batch.events.size() < kBatchEvents) {
    Told& told = events_.front();
    size += told.json.size();
    if (told.position) batch.position = told.position;
    batch.events.push_back(std::move(told.json));
    events_.pop_front();
  }
  size_ -= size;
  if (!events_.empty()) return batch;
  if (!half_) batch.position = position_;
  batch.ended = ended_;
  batch.gap = gap_;
  return batch;
}

// --- the webhook -----------------------------------------------------------------------------------------------------------------

Webhook::Webhook(node::Node& node, Feeds& feeds, WebhookSettings settings)
    : node_(node), feeds_(feeds), settings_(std::move(settings)) {}

void Webhook::start() {
  if (settings_.url.empty()) return;
  const auto failed = [this](const std::string& what) {
    base::log_error("webhook: " + what);
    if (!stopping_) lane_->post_at(now() + kPauseMax, [this] { run(); });
  };
  lane_ = base::ThreadLane::start("hql-webhook", failed, base::ThreadLane::Urgency::kPatient);
  lane_->post([this] { run(); });
}

void Webhook::stop() {
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    woken_.notify_all();
  }
  if (lane_) lane_->stop();
  leave();
}

void Webhook::pause(Micros time) {
  const Micros until = now() + time;
  const base::MutexLock lock(mutex_);
  while (!stopping_ && now() < until) woken_.wait_until(mutex_, until);
}

bool Webhook::leads() const { return node_.status().role == "leader"; }

void Webhook::run() {
  while (!stopping_) {
    if (leads()) {
      turn();
      continue;
    }
    leave();
    pause(kLook);
  }
}

void Webhook::leave() {
  if (const auto queue = std::exchange(queue_, nullptr)) queue->leave();
}

bool Webhook::listen() {
  const auto position = webhook_position(node_, settings_);
  Followed::note(node_, settings_.database);
  // The first position must be one from which every node can go on.
  if (began_ == 0) began_ = now();
  if (!position && !Followed::everywhere(node_, settings_.database) && now() < began_ + kEverywhereMax) return false;
  remembered_ = position.value_or(Index());
  queue_ = std::make_shared<WebhookQueue>(settings_.database,
                                          TableNames(settings_.tables.begin(), settings_.tables.end()), position);
  feeds_.listen(settings_.database, queue_);
  return true;
}

// One request, or a second without one.
void Webhook::turn() {
  if (!queue_ && !listen()) return pause(kLook);
  const WebhookQueue::Batch batch = queue_->next(now() + kLook);
  // Before the first request: if this node dies in it, the next leader must not begin later.
  if (!remembered_ && batch.begun && !remember(batch.begun)) return leave();
  if (!batch.events.empty()) {
    base::JsonText json;
    json.begin_object().key("db").text(settings_.database).key("events").begin_array();
    for (const std::string& event : batch.events) json.raw(event);
    json.end_array().end_object();
    const std::string body = json.take();
    if (!post_until_taken(body)) return leave();  // what was in the batch comes again
  }
  const bool due = !batch.events.empty() || now() - remembered_at_ > kIdleRemembered;
  if (batch.position && *batch.position > remembered_ && due && !remember(*batch.position)) return;
  if (!batch.ended && !batch.gap) return;
  queue_.reset();
  if (batch.gap && !hand_over(*batch.gap)) return report_loss(*batch.gap);
  pause(kLook);
}

// A node that has caught up by a snapshot lacks a part of the log. If another voter has it, that one should lead and post.
bool Webhook::hand_over(const Gap& gap) {
  std::vector<base::NodeId> voters;
  for (const node::MemberStatus& holder : gap.holders)
    if (holder.role == "voter") voters.push_back(holder.id);
  if (std::exchange(handed_over_at_, remembered_) != remembered_) hand_overs_ = 0;
  if (voters.empty() || hand_overs_ >= kHandOversMax) return false;
  const base::NodeId next = voters[hand_overs_++ % voters.size()];
  node_.note("webhook", "this node lacks the changes after entry " + std::to_string(remembered_.value) + "; node " +
                            std::to_string(next.value) + " has them, and is asked to lead");
  backup::Answer<base::NodeId> answer;
  node_.transfer_leader(next, node_.now() + kCommandMax, answer.slot());
  static_cast<void>(answer.wait(stopping_));  // if this node still leads, the next turn tries again
  return true;
}

// The log has forgotten what the server lacks. It must know.
void Webhook::report_loss(const Gap& gap) {
  const std::string what = "changes of " + settings_.database + " between the entries " +
                           std::to_string(remembered_.value) + " and " + std::to_string(gap.from.value) +
                           " of the log could not be posted: the log was compacted (log_keep, free space)";
  node_.note("webhook", what);
  base::log_warn("webhook: " + what);
  base::JsonText body;
  body.begin_object()
      .key("db")
      .text(settings_.database)
      .key("events")
      .begin_array()
      .end_array()
      .key("lost")
      .begin_object();
  body.key("after").number(remembered_.value).key("until").number(gap.from.value).end_object().end_object();
  if (post_until_taken(body.take())) remember(gap.from);
}

// False: this node leads no more, or stops. Then the position stays, and who leads next posts it.
bool Webhook::post_until_taken(const std::string& body) {
  for (Micros wait = kPauseMin;; wait = std::min(2 * wait, kPauseMax)) {
    const Status posted = post(body);
    if (posted) {
      if (std::exchange(told_trouble_, false)) node_.note("webhook", "the server takes the changes again");
      return true;
    }
    if (!stopping_ && !std::exchange(told_trouble_, true)) {
      node_.note("webhook", posted.error().message + "; retrying");
      base::log_warn("webhook: " + posted.error().message);
    }
    pause(wait);
    if (stopping_ || !leads()) return false;
    Followed::note(node_, settings_.database);  // the server may be away for days
  }
}

Status Webhook::post(const std::string& body) {
  net::HttpRequest request;
  request.method = "POST";
  request.url = settings_.url;
  request.shown_url = node::without_secrets(settings_.url);
  request.headers = {"Content-Type: application/json", "Expect:"};
  if (!settings_.secret.empty())
    request.headers.push_back("X-Hiqlite-Signature: " + signature_of(settings_.secret, body));
  request.body = base::view_of(body);
  request.stopping = &stopping_;
  request.seconds_max = kAnswerSeconds;
  HQL_ASSIGN(answer, client_.send(request));
  if (answer.status >= 200 && answer.status < 300) return {};
  return base::make_error(
      base::Code::kIo, request.shown_url + " answers with status " + std::to_string(answer.status) + " instead of 2xx");
}

bool Webhook::remember(Index position) {
  cache::Put put;
  put.cache = cache::kAnswers;
  put.key = webhook_key(settings_);
  put.value = static_cast<std::int64_t>(position.value);
  backup::Answer<bool> answer;
  node_.apply(std::move(put), node_.now() + kCommandMax,
              [slot = answer.slot()](const base::Result<cache::Applied>& applied) {
                slot(applied ? base::Result<bool>(true) : base::Result<bool>(applied.error()));
              });
  if (!answer.wait(stopping_)) return false;  // it is posted again later
  remembered_ = position;
  remembered_at_ = now();
  return true;
}

}  // namespace changes
