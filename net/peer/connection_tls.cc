// TLS of a connection between two nodes (net/peer/connection.h). Both sides say who they are inside it, and bind what
// they say to it (net/peer/handshake.h).
//
// A node that speaks TLS and one that does not notice it by the first byte. Whoever accepts says so in a plain refusal, which both report. Nothing
// else is ever said in plain by a node that speaks only TLS.
#include <utility>

#include "net/peer/connection.h"

namespace net {

void Connection::take_bytes(base::ByteView bytes) {
  if (!std::exchange(heard_, true)) {
    const bool encrypted = begins_tls(bytes.front());
    if (encrypted && !tls_) return break_off(handshake_.refuse_tls());
    if (!encrypted && tls_) {
      tls_.reset();
      state_ = State::kGreeting;  // a dialler has not greeted, so it takes only a refusal
    }
  }
  return tls_ ? decrypt(bytes) : consume(bytes);
}

void Connection::decrypt(base::ByteView bytes) {
  const base::Status done = tls_->receive(bytes, [this](base::ByteView plain) {
    secured();
    if (state_ != State::kLingering && state_ != State::kClosed) consume(plain);
    return state_ != State::kLingering && state_ != State::kClosed;
  });
  if (state_ == State::kLingering || state_ == State::kClosed) return;
  if (!done) return break_tls(done.error());
  secured();
  wake_writer();  // the handshake of TLS goes on
}

void Connection::secured() {
  if (state_ != State::kSecuring || !tls_->ready()) return;
  const auto binding = tls_->channel_binding();
  if (!binding) return break_off(binding.error().code, binding.error().message);
  handshake_.bind(*binding);
  state_ = State::kGreeting;
  if (handshake_.dials()) greet();
}

// Encrypts what parts_ holds, and puts it there, behind what TLS itself has to say.
base::Status Connection::encrypt() {
  if (!parts_.empty()) HQL_TRY(tls_->send(parts_));
  parts_.clear();
  encrypted_ = tls_->take_output();
  if (!encrypted_.empty()) parts_.emplace_back(encrypted_);
  return {};
}

// TLS has failed. If this node ends the handshake, the peer hears why from the last bytes.
void Connection::break_tls(const base::Error& error) {
  if (tls_->ready()) return break_off(error.code, error.message);
  const auto keep = shared_from_this();
  ConnectionOwner* const owner = owner_;
  begin_lingering();
  flush();
  if (owner != nullptr) owner->on_broken(*this, {error, std::nullopt});
}

}  // namespace net
