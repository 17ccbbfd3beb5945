// Ownership of the session moves into each handshake step, so only one thread can access it at a time.
#include "tls_channel.h"

#include <algorithm>
#include <utility>

namespace skein::io {

TlsChannel::TlsChannel(std::unique_ptr<TlsSession> session, HandshakePool* pool)
    : session_(std::move(session)), pool_(pool) {}

TlsChannel::~TlsChannel() { GiveUp(); }

void TlsChannel::Handshake(core::Bytes input, std::function<void(HandshakeStep&)> on_done) {
  step_ = std::make_shared<HandshakeStep>();
  step_->session = std::move(session_);
  step_->input.assign(input.begin(), input.end());
  step_->on_done = [this, on_done = std::move(on_done)](HandshakeStep& step) {
    session_ = std::move(step.session);
    step_.reset();
    on_done(step);
  };
  pool_->Run(step_);
}

void TlsChannel::GiveUp() {
  if (step_ != nullptr) pool_->Cancel(step_);
  step_.reset();
  session_.reset();
}

void TlsChannel::Queue(core::Bytes head, core::Bytes body) {
  if (session_ == nullptr || !session_->CanSeal()) return;
  plain_.insert(plain_.end(), head.begin(), head.end());
  plain_.insert(plain_.end(), body.begin(), body.end());
}

void TlsChannel::SealNext(bool is_last, std::vector<uint8_t>* wire) {
  if (session_ == nullptr) return;
  last_sealed_ = std::min<size_t>(plain_.size() - plain_offset_, tls_limits::kSealBytesMax);
  const bool broken = last_sealed_ != 0 && !session_->Seal({plain_.data() + plain_offset_, last_sealed_}, wire);
  plain_offset_ += last_sealed_;
  if (broken || plain_offset_ == plain_.size()) {
    DropQueue();
    if (is_last) session_->SealEnd(wire);
  } else if (plain_offset_ * 2 > plain_.size()) {
    // Compact only when half is consumed, for amortised constant cost per byte.
    plain_.erase(plain_.begin(), plain_.begin() + static_cast<ptrdiff_t>(plain_offset_));
    plain_offset_ = 0;
  }
}

uint64_t TlsChannel::UnwrittenBytes(uint64_t wire_bytes) const {
  return plain_.size() - plain_offset_ + std::min<uint64_t>(last_sealed_, wire_bytes);
}

// Frees the buffer, so that an idle link holds no memory.
void TlsChannel::DropQueue() {
  std::vector<uint8_t>().swap(plain_);
  plain_offset_ = 0;
}

}  // namespace skein::io
