// Waking another thread's loop so that the wake-up cannot be lost.
//
// `uv_async_send` does nothing while an earlier wake-up seems pending, and the libuv of Node.js 20 and 22 looks with a relaxed
// read. That read may be done before what the sender has just stored can be seen (on x64, too), while the woken thread clears
// the flag, finds nothing new, and sleeps. With a full fence on each side one of the two sees the other's store. A mutex around
// the news does the same, and all lists here have one; the fences make it hold for whatever is told without.
#pragma once

#include <uv.h>

#include <atomic>

namespace skein::io {

inline void FullFence() {
// ThreadSanitizer knows no fences, and g++ warns of one. Without them it checks that locks and exchanges suffice.
#if !defined(__SANITIZE_THREAD__)
  std::atomic_thread_fence(std::memory_order_seq_cst);
#endif
}

// From any thread, after the news is stored.
inline void SendWakeUp(uv_async_t* handle) {
  FullFence();
  uv_async_send(handle);
}

// First in the callback of the handle, before any news is looked at.
inline void BeginWakeUp() { FullFence(); }

}  // namespace skein::io
