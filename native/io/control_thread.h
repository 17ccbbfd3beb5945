// The control thread runs heartbeats and failure detection on its own libuv loop, independently of
// JavaScript. All transports of the process share it: it starts with the first and stops with the last. It
// wakes at least once per tick to measure local pauses. Each iteration visits only transports with pending
// work.
#pragma once

#include <uv.h>

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "../core/deadline_table.h"
#include "../core/limits.h"
#include "../core/pause_meter.h"
#include "descriptor.h"
#include "wake_up.h"

namespace skein::io {

class NodeHost;

class ControlThread {
 public:
  // Takes a reference, from any JavaScript thread. Returns null if the thread cannot be started.
  static ControlThread* Acquire();
  // Drops a reference. The last one stops and joins the thread, or detaches it if it is blocked on a DNS
  // lookup. Never call this from the control thread.
  static void Release();

  // --- from any JavaScript thread
  // Runs `task` on the control thread and returns when it is done.
  void Call(const std::function<void()>& task);
  // Schedules an attached host's commands for the next wake-up or tick.
  void NoteCommands(NodeHost* host);
  void Wake() { SendWakeUp(&wake_); }

  // --- control thread
  void Attach(std::shared_ptr<NodeHost> host);
  void Detach(NodeHost* host);
  // Marks `host` to be flushed and rescheduled before the loop sleeps.
  void Touch(NodeHost* host) { touched_.push_back(host); }
  uv_loop_t* Loop() { return &loop_; }
  uv_buf_t ReceiveBuffer();
  // Opens a spare descriptor, used to reject connections when the process has no others left.
  void EnsureReserve();
  // Closes the spare while `run` executes. `run` may open one descriptor, and must close it again.
  void WithReserve(const std::function<void()>& run);
  // Returns the time in microseconds and reports any local pause. Every loop callback calls this first, so
  // that a pause is discounted before the input that arrived during it.
  uint64_t Now();
  // The same clock without our own pauses.
  uint64_t AwakeUs(uint64_t now_us) const { return now_us - paused_us_; }

 private:
  ControlThread() = default;

  // Shutdown state shared by the thread and its joiner.
  struct Exit;

  bool Start();
  void StopAndJoin();
  void OnWake();
  void OnPrepare();
  void OnTimer();
  void RunTasks();
  void RunCommands(uint64_t now_us);
  // Returns how long the machine was suspended since the last call, if above kSelfPauseMs. Linux only, where
  // the monotonic clock stops during a suspend.
  uint64_t TakeSuspendedUs();

  uv_loop_t loop_{};
  uv_async_t wake_{};
  uv_timer_t timer_{};
  uv_prepare_t prepare_{};
  uv_thread_t thread_{};
  std::shared_ptr<Exit> exit_;

  std::vector<std::shared_ptr<NodeHost>> hosts_;
  std::vector<NodeHost*> touched_;
  core::DeadlineTable<NodeHost*> deadlines_;
  core::PauseMeter pause_meter_;
  uint64_t paused_us_ = 0;
#if defined(__linux__)
  int64_t suspended_us_ = 0;
  bool knows_suspended_ = false;
#endif
  // Loop iterations left before deadlines may fire again, so that input buffered in a pause is read first.
  int turns_before_deadlines_ = 0;
  Descriptor reserve_;
  std::vector<char> receive_buffer_ = std::vector<char>(core::limits::kReceiveBufferBytes);

  std::mutex mutex_;
  std::vector<std::function<void()>> tasks_;  // guarded by mutex_
  std::vector<NodeHost*> commanded_;          // guarded by mutex_
  bool stopping_ = false;                     // guarded by mutex_
};

}  // namespace skein::io
