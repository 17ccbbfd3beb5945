// Keeps the bytes that lanes have accepted, but not yet sent. The event loop normally takes them back and sends
// them. If JavaScript blocks or exits first, this class sends them.
//
// It has its own thread, so that heartbeats never wait for a lock that the message path takes. That thread starts
// with the first held write, and waits for a timer.
#pragma once

#include <uv.h>

#include <chrono>
#include <cstdint>
#include <mutex>
#include <span>
#include <unordered_map>
#include <vector>

#include "../core/bytes.h"
#include "wake_timer.h"

namespace skein::io {

class HeldWrites {
 public:
  // The longest time that bytes wait for a blocked event loop.
  static constexpr std::chrono::milliseconds kWaitMax{2};

  HeldWrites() = default;
  ~HeldWrites() { Stop(); }
  HeldWrites(const HeldWrites&) = delete;
  HeldWrites& operator=(const HeldWrites&) = delete;

  // Starts the thread if necessary. Add must not be called unless this has returned true.
  bool Start();
  // Joins the thread. No bytes may be held.
  void Stop();
  // Appends bytes. The caller must call Take before it writes to the socket or closes it.
  void Add(int socket, std::span<const core::Bytes> parts, uint64_t now_ns);
  // Returns the bytes that are still unsent, and forgets the socket. They are valid until the next Add or Take.
  core::Bytes Take(int socket);
  // Clears the timer if it would soon wake the thread for nothing. No bytes may be held.
  void OnEmpty();
  // Sends as much as the kernel accepts. Any thread may call it.
  void SendAll();

 private:
  using BySocket = std::unordered_map<int, std::vector<uint8_t>>;

  static constexpr uint64_t kNever = UINT64_MAX;

  void Run();
  // Returns true if bytes remain.
  bool SendLocked();

  uv_thread_t thread_{};
  bool started_ = false;
  WakeTimer timer_;
  // Only the event loop uses these two. The next socket reuses the entry that was taken last, with its memory.
  uint64_t clear_at_ns_ = kNever;
  BySocket::node_type taken_;

  std::mutex mutex_;  // guards the remaining fields
  BySocket by_socket_;
  bool is_timer_set_ = false;
  bool stopping_ = false;
};

}  // namespace skein::io
