// Keeps the bytes that lanes have accepted, but not yet sent. The event loop normally takes them back and sends
// them. If JavaScript blocks or exits first, this class sends them.
//
// It has its own thread, so that heartbeats never wait for a lock that the message path takes. That thread starts
// with the first burst, and sleeps between bursts.
#pragma once

#include <uv.h>

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <span>
#include <unordered_map>
#include <vector>

#include "../core/bytes.h"

namespace skein::io {

class HeldWrites {
 public:
  // The longest time that bytes wait for a blocked event loop.
  static constexpr std::chrono::milliseconds kWaitMax{5};

  HeldWrites() = default;
  ~HeldWrites() { Stop(); }
  HeldWrites(const HeldWrites&) = delete;
  HeldWrites& operator=(const HeldWrites&) = delete;

  // Starts the thread if necessary. Add must not be called unless this has returned true.
  bool Start();
  // Joins the thread. No bytes may be held.
  void Stop();
  // Appends bytes. The caller must call Take before it writes to the socket or closes it.
  void Add(int socket, std::span<const core::Bytes> parts);
  // Returns the bytes that are still unsent, and forgets the socket.
  std::vector<uint8_t> Take(int socket);
  // Sends as much as the kernel accepts. Any thread may call it.
  void SendAll();

 private:
  void Run();
  void SendLocked();

  uv_thread_t thread_{};
  bool started_ = false;

  std::mutex mutex_;  // guards the remaining fields
  std::condition_variable changed_;
  std::unordered_map<int, std::vector<uint8_t>> by_socket_;
  int ticks_left_ = 0;  // until the thread sleeps
  bool stopping_ = false;
};

}  // namespace skein::io
