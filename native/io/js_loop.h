// Lets the control thread wake a JavaScript event loop and detect stalls. It pings the loop through an async
// handle. The loop age is how long the current ping has gone unanswered, so an idle loop has age 0.
#pragma once

#include <uv.h>

#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

namespace skein::io {

class JsLoop {
 public:
  // Runs on the JavaScript thread at every wake-up, after the ping was answered.
  using OnTurn = void (*)(void* data);

  // On the JavaScript thread. The handle does not keep the loop alive until Hold is called.
  int Open(uv_loop_t* loop, OnTurn on_turn, void* data);
  // On the JavaScript thread, after every transport of this loop was detached from the control thread.
  void Close(void (*on_closed)(void* data), void* data);
  // Counted: while held, an otherwise idle process stays alive.
  void Hold();
  void Unhold();
  // Returns the hosts passed to WakeFor since the last call.
  std::vector<const void*> TakeWoken();

  // --- from any thread
  void WakeFor(const void* who);

  // --- control thread. Returns the loop age in milliseconds, and pings at most every kLoopPingMinMs.
  // `now_us` must exclude process pauses, which are not stalls.
  uint32_t PingAndAge(uint64_t now_us);

 private:
  uv_async_t async_{};
  OnTurn on_turn_ = nullptr;
  void* data_ = nullptr;
  void (*on_closed_)(void* data) = nullptr;
  void* closed_data_ = nullptr;
  uint32_t holds_ = 0;
  std::mutex mutex_;
  std::vector<const void*> woken_;  // guarded by mutex_
  std::atomic<bool> answered_{true};
  // Control thread only.
  uint64_t pinged_us_ = 0;
};

}  // namespace skein::io
