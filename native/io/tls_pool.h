// A thread pool for TLS handshakes, so that signatures never delay heartbeats. It is separate from libuv's
// pool, where handshakes would queue behind file and DNS work. All transports share it, and it adds threads
// on demand. All calls and callbacks run on the control thread.
#pragma once

#include <uv.h>

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "handshake_queue.h"
#include "tls_session.h"

namespace skein::io {

// One call of TlsSession::Handshake. The pool owns all fields except `on_done` until it calls that.
struct HandshakeStep {
  std::unique_ptr<TlsSession> session;
  std::vector<uint8_t> input;  // after the step: the bytes that followed the handshake
  std::vector<uint8_t> output;
  uint64_t queued_us = 0;
  std::function<void(HandshakeStep&)> on_done;
};

class HandshakePool : public std::enable_shared_from_this<HandshakePool> {
 public:
  // Returns the shared pool, creating it if necessary. Null on failure.
  static std::shared_ptr<HandshakePool> Of(uv_loop_t* loop);

  HandshakePool() = default;
  // Waits for running steps. Must not be called from `on_done`.
  ~HandshakePool();

  // A dial needs a ticket of this queue before its first step.
  HandshakeQueue* Queue() { return &queue_; }
  void Run(std::shared_ptr<HandshakeStep> step);
  // Suppresses the step's `on_done`, and dequeues it unless it is already running.
  void Cancel(const std::shared_ptr<HandshakeStep>& step);
  // Whether the pool is backlogged. See tls_limits::kBehindAfterUs.
  bool IsBehind(uint64_t now_us);

 private:
  bool StartThread();
  void Work();
  // Blocks until a step is available. Returns null on shutdown.
  std::shared_ptr<HandshakeStep> AwaitStep();
  // These two require `mutex_`.
  size_t WaitingCount() const { return begun_.size() + accepts_.size() + dials_.size(); }
  void NoteWaiting(uint64_t now_us);
  void OnDone();

  uv_async_t* wake_ = nullptr;
  HandshakeQueue queue_{[this] { uv_async_send(wake_); }};
  std::vector<uv_thread_t> threads_;
  size_t threads_max_ = 1;

  std::mutex mutex_;
  std::condition_variable changed_;
  // Queued steps, at most one per socket: handshakes in progress, new inbound ones and new outbound ones.
  std::deque<std::shared_ptr<HandshakeStep>> begun_;    // guarded by mutex_
  std::deque<std::shared_ptr<HandshakeStep>> accepts_;  // guarded by mutex_
  std::deque<std::shared_ptr<HandshakeStep>> dials_;    // guarded by mutex_
  uint32_t accepts_in_a_row_ = 0;                       // guarded by mutex_
  std::vector<std::shared_ptr<HandshakeStep>> done_;    // guarded by mutex_
  size_t idle_threads_ = 0;                             // guarded by mutex_
  uint64_t behind_since_us_ = 0;                        // guarded by mutex_
  uint64_t behind_until_us_ = 0;                        // guarded by mutex_
  bool ending_ = false;                                 // guarded by mutex_
};

}  // namespace skein::io
