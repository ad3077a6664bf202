// See peer_line.h.
#include "http/peer_line.h"

#include <utility>

namespace http {
namespace {

constexpr std::byte kVersion{1};
constexpr std::byte kKind{15};
constexpr std::size_t kHead = 2;

}  // namespace

void PeerLine::tell(const std::string& word) {
  if (word.size() > kSizeMax) return;
  auto frame = std::make_shared<base::Bytes>();
  frame->reserve(kHead + word.size());
  frame->assign({kVersion, kKind});
  const base::ByteView text = base::view_of(word);
  frame->insert(frame->end(), text.begin(), text.end());
  loop_.post([this, frame = base::SharedBytes(std::move(frame))] {
    for (const auto& [id, last] : heard()) transport_.send(id, base::Channel::kControl, frame);
  });
}

std::map<base::NodeId, std::string> PeerLine::heard() const {
  const base::MutexLock lock(mutex_);
  return words_;
}

base::Status PeerLine::on_up(const base::PeerInfo& peer) {
  base::Status admitted = handler_->on_up(peer);
  if (!admitted) return admitted;
  const base::MutexLock lock(mutex_);
  words_[peer.id];
  return admitted;
}

void PeerLine::on_down(base::NodeId peer) {
  {
    const base::MutexLock lock(mutex_);
    words_.erase(peer);
  }
  handler_->on_down(peer);
}

void PeerLine::on_frame(base::NodeId peer, base::Channel channel, base::ByteView frame) {
  if (frame.size() <= kHead || frame[0] != kVersion || frame[1] != kKind || frame[kHead] == std::byte{0})
    return handler_->on_frame(peer, channel, frame);
  if (frame.size() > kHead + kSizeMax) return;
  const base::MutexLock lock(mutex_);
  const auto known = words_.find(peer);
  if (known != words_.end()) known->second = std::string(base::text_of(frame.subspan(kHead)));
}

}  // namespace http
