// See copy_link.h.
#include "node/snapshot/copy_link.h"

#include <utility>

namespace node {
namespace {

constexpr base::Micros kReportEvery = base::kSecond;
constexpr base::Micros kFirstRepeat = 2 * base::kSecond;
constexpr int kSilentReportsMax = 30;  // a count, so that a pause of this process is not blamed on the sender
constexpr base::Micros kReplyWaitMax = 600 * base::kSecond;  // the sender may be busy with a large checkpoint

}  // namespace

void CopyLink::begin_round(base::NodeId source, CopyRound round) {
  source_ = source;
  round_ = round;
  copy_ = site_.parts.env->random();
  silent_reports_ = 0;
  send(report_of(reported_));
}

void CopyLink::send(CopyRequest request) {
  request.copy = copy_;
  request.fixed = round_ == CopyRound::kFixed;
  if (peers_.connected(source_)) peers_.send(source_, base::Channel::kData, FrameKind::kCopy, encode(request));
}

void CopyLink::restart_timers() {
  waiting_since_ = site_.now();
  repeat_after_ = kFirstRepeat;
}

void CopyLink::ask(CopyRequest request, OnReply on_reply) {
  request.number = ++last_number_;
  send(request);
  if (asked_.empty()) restart_timers();
  asked_[last_number_] = {std::move(request), std::move(on_reply)};
}

// An old sender may forget a plan that has no view. A report counts as one there.
void CopyLink::release() {
  end_views();
  if (sender_is_old_) send(report_of(reported_));
}

void CopyLink::end_views() {
  asked_.clear();
  CopyRequest end;
  end.kind = CopyRequest::Kind::kEnd;
  send(std::move(end));
}

void CopyLink::close() {
  if (!source_) return;
  reported_ = {};
  send(report_of(reported_));
  end_views();
  source_ = {};
}

void CopyLink::on_reply(const Peer& from, const Frame& frame) {
  auto reply = decode_copy_reply(frame.body);
  if (!reply) return peers_.reject(from.member.id, frame);
  if (from.member.id != source_ || reply->copy != copy_) return;
  silent_reports_ = 0;
  if (const auto asked = asked_.extract(reply->number); !asked.empty()) {
    restart_timers();
    if (!reply->body)
      reply->body = base::make_error(reply->body.error().code,
                                     site_.node_name(source_) + " answers: " + reply->body.error().message);
    return asked.mapped().on_reply(std::move(reply->body));
  }
  if (reply->number != 0) return;
  sender_is_old_ = !reply->body;
  const base::Micros waited = site_.now() - waiting_since_;
  if (waited < repeat_after_) return;
  repeat_after_ = 2 * waited;
  for (const auto& [number, asked] : asked_) send(asked.request);
}

base::Status CopyLink::tick(const CopyStatus& progress) {
  if (!source_ || site_.now() < report_at_) return base::ok();
  report_at_ = site_.now() + kReportEvery;
  reported_ = progress;
  send(report_of(reported_));
  const bool is_silent = ++silent_reports_ > kSilentReportsMax || !peers_.connected(source_);
  if (asked_.empty() || (!is_silent && site_.now() - waiting_since_ < kReplyWaitMax)) return base::ok();
  return base::make_error(base::Code::kTimeout, site_.node_name(source_) + " does not answer");
}

}  // namespace node
