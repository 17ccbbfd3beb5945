// Wakes another thread's loop without losing the wake-up.
//
// `uv_async_send` skips the wake-up if one seems pending, and in Node.js 20 and 22 it checks with a relaxed
// load. That load can pass the sender's earlier store, even on x64. The receiver may then clear the flag, see
// no new data, and sleep. A full fence on each side prevents this. Data under a mutex is safe anyway, so the
// fences are for state that is shared without one.
#pragma once

#include <uv.h>

#include <atomic>

namespace skein::io {

inline void FullFence() {
// ThreadSanitizer does not support fences. Without them, it checks that the locks and exchanges suffice.
#if !defined(__SANITIZE_THREAD__)
  std::atomic_thread_fence(std::memory_order_seq_cst);
#endif
}

// Call from any thread, after storing the data.
inline void SendWakeUp(uv_async_t* handle) {
  FullFence();
  uv_async_send(handle);
}

// Call first in the handle's callback, before reading the data.
inline void BeginWakeUp() { FullFence(); }

}  // namespace skein::io
