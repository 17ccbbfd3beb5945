// One TCP connection of the control thread: connect (names included), a byte queue towards the kernel,
// reading into the loop's shared buffer, shutdown; with TLS or without, and its owner sees plaintext only. It
// knows nothing of frames. All calls and callbacks on the control thread.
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

// Unwritten bytes towards one incarnation, shared with the JavaScript thread, which bounds them.
struct Gate {
  std::atomic<uint64_t> queued_bytes{0};
};

class SocketOwner {
 public:
  virtual ~SocketOwner() = default;
  // With TLS, when its handshake is complete.
  virtual void OnSocketConnected(Socket& socket) = 0;
  virtual void OnSocketData(Socket& socket, core::Bytes bytes) = 0;
  virtual void OnSocketEnd(Socket& socket, core::EndKind kind) = 0;
  // The peer has failed at TLS: of all that it still sends only the end is reported.
  virtual void OnSocketRejected(Socket& socket, core::BadInputReason reason) = 0;
  // The socket has something to flush before the loop sleeps.
  virtual void OnSocketDirty(Socket& socket) = 0;
  // A connect failed. Not to be acted upon in this call: it may come out of Connect itself.
  virtual void OnSocketConnectFailed(Socket& socket, core::GatedReason reason) = 0;
  // Memory that a read may fill now; what it holds is handed over before the next read.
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

  // Before it is connected or opened: it speaks TLS.
  void Secure(std::unique_ptr<TlsChannel> tls) { tls_ = std::move(tls); }
  // False when it speaks TLS, and the peer has shown no certificate for this host.
  bool MayBeCalled(const std::string& host);
  // What the peer's certificate was refused for, by TLS or by MayBeCalled.
  CertificateFault Fault() const;

  void Connect(const core::Endpoint& to);
  void Connect(const SocketAddress& to);
  // Takes over a connection, accepted or dialled. A libuv status.
  int Open(Descriptor connected);

  uint64_t Write(core::Bytes head, core::Bytes body);
  uint64_t WrittenBytes() const { return queued_total_ - QueuedBytes(); }
  void Shutdown();
  // The close to come is to be a reset.
  void ResetOnClose();
  void Flush();
  // The connection as a descriptor of its own, ready for a data lane, with everything queued in the
  // kernel's hands; not open when that cannot be. This object is to be deleted then, which leaves the
  // connection alone.
  Descriptor HandOver();
  // After HandOver: what goes with the descriptor. Null without TLS.
  std::unique_ptr<TlsSession> TakeSession() { return tls_ == nullptr ? nullptr : tls_->TakeSession(); }

  // Counts what is and will be queued here towards `gate`.
  void AttachGate(std::shared_ptr<Gate> gate);

 private:
  struct Handle;

  uint64_t QueuedBytes() const;
  void SettleGate();
  void OpenHandle();
  void CloseHandle();
  Connector& NewConnector();
  void StartReading();
  void MarkDirty();
  // With TLS it seals the next, when the kernel has all that was.
  bool HasPending();
  // Gives the kernel one chunk of what is pending; a libuv status when it takes none.
  int TryWrite();
  void QueueWrite();
  void Broken();

  void OnSealed(core::Bytes sealed);
  void Shake(core::Bytes sealed);
  void OnShaken(HandshakeStep& step);
  void Unseal(core::Bytes sealed);

  uv_loop_t* const loop_;
  SocketOwner* const owner_;
  core::ConnectionId id_;
  Handle* handle_ = nullptr;
  std::unique_ptr<Connector> connector_;  // while it connects
  std::unique_ptr<TlsChannel> tls_;
  bool dialled_ = false;
  bool misnamed_ = false;
  bool deaf_ = false;  // TLS is over: what comes is dropped
  bool open_ = false;  // connected, and not found broken
  bool writing_ = false;
  bool shutdown_wanted_ = false;
  bool shutdown_begun_ = false;
  bool dirty_ = false;

  std::vector<uint8_t> pending_;  // as it goes on the wire
  size_t pending_offset_ = 0;
  uint64_t queued_total_ = 0;
  std::shared_ptr<Gate> gate_;
  uint64_t gate_counted_ = 0;
};

}  // namespace skein::io
