// The threads that shake hands, so that no beat waits for a signature. They are not those of libuv, behind whose
// files and lookups a link would wait. One pool serves all transports with TLS; its threads start when there is work
// for them. All calls and callbacks on the control thread.
#pragma once

#include <uv.h>

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "tls_session.h"

namespace skein::io {

// One call of TlsSession::Shake. All of it but `on_done` is the pool's until that is called.
struct HandshakeStep {
  std::unique_ptr<TlsSession> session;
  std::vector<uint8_t> input;  // afterwards: what lay behind the handshake
  std::vector<uint8_t> output;
  uint64_t queued_us = 0;
  std::function<void(HandshakeStep&)> on_done;
};

class HandshakePool : public std::enable_shared_from_this<HandshakePool> {
 public:
  // The one that there is, or a new one. Null when it cannot be made.
  static std::shared_ptr<HandshakePool> Of(uv_loop_t* loop);

  HandshakePool() = default;
  // Waits for the steps that run. Not from `on_done`.
  ~HandshakePool();

  void Run(std::shared_ptr<HandshakeStep> step);
  // Its `on_done` is not called, and it costs nothing more unless it runs already.
  void Cancel(const std::shared_ptr<HandshakeStep>& step);
  // Whether steps have had to wait of late.
  bool IsBehind(uint64_t now_us);

 private:
  bool StartThread();
  void Work();
  // Null when the pool ends.
  std::shared_ptr<HandshakeStep> AwaitStep();
  // Under the lock.
  size_t WaitingCount() const { return begun_.size() + accepts_.size() + dials_.size(); }
  void NoteWaiting(uint64_t now_us);
  void OnDone();

  uv_async_t* wake_ = nullptr;
  std::vector<uv_thread_t> threads_;
  size_t threads_max_ = 1;

  std::mutex mutex_;
  std::condition_variable changed_;
  // Steps that wait, at most one for each socket: of handshakes that have begun, and first steps of either end.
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
