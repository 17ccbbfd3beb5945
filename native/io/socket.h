// A TCP connection on the control thread, with optional TLS. It resolves and connects, queues writes, and
// reads into the loop's shared buffer. Its owner sees only plaintext and does the framing.
#pragma once

#include <uv.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "../core/control_plane.h"
#include "connector.h"
#include "descriptor.h"
#include "tls_channel.h"

namespace skein::io {

class Socket;

// The unwritten bytes for one peer. The JavaScript thread reads this to enforce the outbox limit.
struct SendBacklog {
  std::atomic<uint64_t> queued_bytes{0};
};

class SocketOwner {
 public:
  virtual ~SocketOwner() = default;
  // With TLS, this is called after the TLS handshake.
  virtual void OnSocketConnected(Socket& socket) = 0;
  virtual void OnSocketData(Socket& socket, core::Bytes bytes) = 0;
  virtual void OnSocketEnd(Socket& socket, core::EndKind kind) = 0;
  // The peer failed the TLS checks. Its further data is dropped, and only its end is reported.
  virtual void OnSocketRejected(Socket& socket, core::BadInputReason reason) = 0;
  // The socket has something to flush before the loop sleeps.
  virtual void OnSocketDirty(Socket& socket) = 0;
  // May be called synchronously from Connect, so the owner must defer its reaction.
  virtual void OnSocketConnectFailed(Socket& socket, core::GatedReason reason) = 0;
  virtual core::DialPriority PriorityOf(const Socket& socket) = 0;
  // Returns the shared read buffer. Its content is delivered before the next read.
  virtual uv_buf_t ReceiveBuffer() = 0;
};

class Socket {
 public:
  Socket(uv_loop_t* loop, SocketOwner* owner, core::ConnectionId id);
  // Closes the handle; nothing is called back any more.
  ~Socket();
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  core::ConnectionId Id() const { return id_; }
  void SetId(core::ConnectionId id) { id_ = id; }

  // Enables TLS. Call before Connect or Open.
  void Secure(std::unique_ptr<TlsChannel> tls) { tls_ = std::move(tls); }
  // Records that the TLS settings of this connection trust more than the current ones.
  void Distrust() { is_distrusted_ = true; }
  bool IsDistrusted() const { return is_distrusted_; }
  // Whether the peer's certificate is valid for `host`. Always true without TLS.
  bool CertMatches(const std::string& host);
  // See `Effects::CertifiedInsteadOf`.
  std::string CertifiedInsteadOf(const std::string& host) const;
  // Why the TLS handshake or CertMatches rejected the peer's certificate.
  CertificateFault Fault() const;

  void Connect(const core::Endpoint& to, const Route& route);
  void Connect(const SocketAddress& to);
  core::DialProgress Progress() const;
  // See core::Effects::TlsIdleUs.
  std::optional<uint64_t> TlsIdleUs() const;
  // The endpoint given to Connect. Empty for an accepted socket.
  const core::Endpoint& DialledTo() const { return dialled_to_; }
  std::optional<SocketAddress> RemoteAddress() const;
  // Whether the peer began with an HTTP request.
  bool IsHttp() const;
  // Takes ownership of a connected descriptor. Returns a libuv status.
  int Open(Descriptor connected);

  uint64_t Write(core::Bytes head, core::Bytes body);
  uint64_t WrittenBytes() const { return queued_total_ - QueuedBytes(); }
  void Shutdown();
  // Makes the close send RST.
  void ResetOnClose();
  void Flush();
  // Flushes, and returns a duplicate descriptor for a data lane (not open on failure). The caller must then
  // delete this Socket, which leaves the connection open.
  Descriptor HandOver();
  // Takes the TLS session after HandOver. Null without TLS.
  std::unique_ptr<TlsSession> TakeSession() { return tls_ == nullptr ? nullptr : tls_->TakeSession(); }

  // Counts what is and will be queued here towards `backlog`.
  void AttachBacklog(std::shared_ptr<SendBacklog> backlog);

 private:
  struct Handle;

  uint64_t QueuedBytes() const;
  void UpdateBacklog();
  void OpenHandle();
  void CloseHandle();
  Connector& NewConnector();
  void OnConnectEnded(Descriptor connected, core::GatedReason failure);
  void StartReading();
  void MarkDirty();
  // Whether data is waiting. With TLS, encrypts the next chunk once the previous one is written.
  bool HasPending();
  // Writes one chunk without blocking. Returns 0 or a libuv error.
  int TryWrite();
  void QueueWrite();
  void Broken();

  // Takes a ticket for the handshake of a dial. Returns true if the handshake must wait.
  bool JoinQueue(const Descriptor& connected);
  void OnSealed(core::Bytes sealed);
  void Handshake(core::Bytes sealed);
  void AfterHandshakeStep(HandshakeStep& step);
  void Unseal(core::Bytes sealed);

  uv_loop_t* const loop_;
  SocketOwner* const owner_;
  core::ConnectionId id_;
  Handle* handle_ = nullptr;
  std::unique_ptr<Connector> connector_;  // while it connects
  core::DialProgress progress_;
  core::Endpoint dialled_to_;
  std::string opening_;  // the first four bytes from the peer
  std::unique_ptr<TlsChannel> tls_;
  std::unique_ptr<HandshakeQueue::Ticket> ticket_;  // a dial's, until its TLS handshake ends
  std::unique_ptr<SocketAddress> reconnect_to_;     // of a queued dial, until it connects again
  std::vector<uint8_t> read_ahead_;                 // arrived during a handshake step
  uint64_t answered_us_ = 0;                        // when a handshake step last produced output
  bool dialled_ = false;
  bool name_mismatch_ = false;
  bool is_distrusted_ = false;
  bool drops_input_ = false;  // the TLS session has ended
  bool open_ = false;  // connected, and not found broken
  bool writing_ = false;
  bool shutdown_wanted_ = false;
  bool shutdown_begun_ = false;
  bool dirty_ = false;

  std::vector<uint8_t> pending_;  // wire bytes: ciphertext with TLS
  size_t pending_offset_ = 0;
  uint64_t queued_total_ = 0;
  std::shared_ptr<SendBacklog> backlog_;
  uint64_t counted_bytes_ = 0;
};

}  // namespace skein::io
