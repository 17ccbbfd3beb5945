// The TLS layer of a Socket. It lends the session to the handshake pool and queues outgoing plaintext. Data
// is encrypted only as the kernel accepts it, so that the backlog can be measured in plaintext bytes.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "tls_pool.h"
#include "tls_session.h"

namespace skein::io {

class TlsChannel {
 public:
  // `pool` must outlive the channel.
  TlsChannel(std::unique_ptr<TlsSession> session, HandshakePool* pool);
  ~TlsChannel();
  TlsChannel(const TlsChannel&) = delete;
  TlsChannel& operator=(const TlsChannel&) = delete;

  // Null during a handshake step, and after GiveUp.
  TlsSession* Session() const { return session_.get(); }
  std::unique_ptr<TlsSession> TakeSession() { return std::move(session_); }
  HandshakeQueue* DialQueue() const { return pool_->Queue(); }
  bool InStep() const { return step_ != nullptr; }
  bool InHandshake() const {
    return step_ != nullptr || (session_ && session_->State() == TlsState::kHandshake);
  }

  // Runs one handshake step at a time. `on_done` has the session back, and may delete this channel.
  void Handshake(core::Bytes input, std::function<void(HandshakeStep&)> on_done);
  // Aborts an incomplete handshake.
  void GiveUp();

  // Queues plaintext, or drops it if the session cannot encrypt.
  void Queue(core::Bytes head, core::Bytes body);
  // Encrypts the next chunk. With `is_last`, appends close_notify after the final one. Call only when all
  // earlier ciphertext is written.
  void SealNext(bool is_last, std::vector<uint8_t>* wire);
  // Estimates the unwritten plaintext, given `wire_bytes` of unwritten ciphertext.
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
