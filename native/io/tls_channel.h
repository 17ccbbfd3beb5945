// What TLS adds to a socket of the control thread: a session, which is away while the pool shakes hands with it, and
// the plaintext that waits to be sealed. That is sealed only as the kernel takes it, so that what is unwritten can be
// told in bytes of plaintext.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "tls_pool.h"
#include "tls_session.h"

namespace skein::io {

class TlsChannel {
 public:
  // `pool` outlives it.
  TlsChannel(std::unique_ptr<TlsSession> session, HandshakePool* pool);
  ~TlsChannel();
  TlsChannel(const TlsChannel&) = delete;
  TlsChannel& operator=(const TlsChannel&) = delete;

  // Null while it is away, and for ever after GiveUp.
  TlsSession* Session() const { return session_.get(); }
  std::unique_ptr<TlsSession> TakeSession() { return std::move(session_); }
  bool IsShaking() const { return step_ != nullptr || (session_ && session_->State() == TlsState::kShaking); }

  // One step at a time. When `on_done` is called the session is back; it may delete this channel.
  void Shake(core::Bytes input, std::function<void(HandshakeStep&)> on_done);
  // Ends a handshake that is not complete.
  void GiveUp();

  // Dropped where nothing can be sealed.
  void Queue(core::Bytes head, core::Bytes body);
  // Seals the next of what is queued, and with `is_last` the end behind all of it. For when the kernel has all that
  // was sealed before.
  void SealNext(bool is_last, std::vector<uint8_t>* wire);
  // Plaintext that the kernel has not got, while it has not got `wire_bytes` of what was sealed.
  uint64_t UnwrittenBytes(uint64_t wire_bytes) const;
  void DropQueue();

 private:
  std::unique_ptr<TlsSession> session_;
  HandshakePool* const pool_;
  std::shared_ptr<HandshakeStep> step_;
  std::vector<uint8_t> plain_;
  size_t plain_offset_ = 0;
  size_t last_sealed_ = 0;  // bytes of plaintext
};

}  // namespace skein::io
