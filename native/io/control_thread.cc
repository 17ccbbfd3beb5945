// The loop of the control thread: commands and sockets are polled, deadlines fire, and before it sleeps again
// what was queued is flushed in one write per socket.
#include "control_thread.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <time.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <optional>
#include <utility>

#include "node_host.h"
#include "unslewed_clock.h"

namespace skein::io {
namespace {

// Deliberately leaked, because the process may exit while the thread still runs.
std::mutex& RegistryMutex() {
  static std::mutex* const mutex = new std::mutex;
  return *mutex;
}

ControlThread* g_thread = nullptr;  // guarded by RegistryMutex
int g_references = 0;               // guarded by RegistryMutex

// Two turns: one whose poll may have begun before the pause, and a whole one after it.
constexpr int kTurnsAfterPause = 2;

// How long to wait for the thread before detaching it. It normally stops within a millisecond.
constexpr std::chrono::milliseconds kJoinTimeout{250};

void CloseHandle(void* handle) { uv_close(static_cast<uv_handle_t*>(handle), nullptr); }

}  // namespace

struct ControlThread::Exit {
  std::mutex mutex;
  std::condition_variable changed;
  bool ended = false;     // the loop is closed
  bool orphaned = false;  // detached: the thread deletes its own ControlThread
};

ControlThread* ControlThread::Acquire() {
  // Release holds this lock while it joins, so two control threads are never active.
  const std::lock_guard<std::mutex> lock(RegistryMutex());
  if (g_references == 0) {
    auto* thread = new ControlThread;
    if (!thread->Start()) {
      delete thread;
      return nullptr;
    }
    g_thread = thread;
  }
  ++g_references;
  return g_thread;
}

void ControlThread::Release() {
  // Held while joining, so that the next Acquire starts a thread only after this one is gone.
  const std::lock_guard<std::mutex> lock(RegistryMutex());
  if (--g_references > 0) return;
  std::exchange(g_thread, nullptr)->StopAndJoin();
}

bool ControlThread::Start() {
  if (uv_loop_init(&loop_) != 0) return false;
  exit_ = std::make_shared<Exit>();
  uv_timer_init(&loop_, &timer_);
  uv_prepare_init(&loop_, &prepare_);
  timer_.data = prepare_.data = wake_.data = this;
  int status =
      uv_async_init(&loop_, &wake_, [](uv_async_t* h) { static_cast<ControlThread*>(h->data)->OnWake(); });
  if (status == 0) {
    uv_prepare_start(&prepare_, [](uv_prepare_t* h) { static_cast<ControlThread*>(h->data)->OnPrepare(); });
    // The new thread inherits a full signal mask, which leaves signals to the main thread.
    sigset_t all;
    sigset_t former;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &former);
    status = uv_thread_create(
        &thread_,
        [](void* data) {
          auto* thread = static_cast<ControlThread*>(data);
#if defined(__linux__)
          pthread_setname_np(pthread_self(), "skein-control");
#endif
          uv_run(&thread->loop_, UV_RUN_DEFAULT);
          uv_loop_close(&thread->loop_);
          const std::shared_ptr<Exit> exit = thread->exit_;
          const std::lock_guard<std::mutex> lock(exit->mutex);
          exit->ended = true;
          if (exit->orphaned) delete thread;
          exit->changed.notify_one();
        },
        this);
    pthread_sigmask(SIG_SETMASK, &former, nullptr);
    if (status != 0) CloseHandle(&wake_);
  }
  if (status == 0) return true;
  CloseHandle(&timer_);
  CloseHandle(&prepare_);
  uv_run(&loop_, UV_RUN_DEFAULT);
  uv_loop_close(&loop_);
  return false;
}

void ControlThread::StopAndJoin() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
    // Wake under the lock, or the thread could see `stopping_` and close the handle first.
    Wake();
  }
  // Copy the pointer, because an orphaned thread may delete this object.
  const std::shared_ptr<Exit> exit = exit_;
  std::unique_lock<std::mutex> lock(exit->mutex);
  exit->changed.wait_for(lock, kJoinTimeout, [&exit] { return exit->ended; });
  if (!exit->ended) {
    exit->orphaned = true;
    pthread_detach(thread_);
    return;
  }
  lock.unlock();
  uv_thread_join(&thread_);
  delete this;
}

void ControlThread::Call(const std::function<void()>& task) {
  std::mutex done_mutex;
  std::condition_variable done_changed;
  bool done = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    tasks_.push_back([&] {
      task();
      // Notified under the lock: the waiter's frame must not go away in between.
      const std::lock_guard<std::mutex> done_lock(done_mutex);
      done = true;
      done_changed.notify_one();
    });
  }
  // The control thread never waits for JavaScript, so that this cannot deadlock.
  Wake();
  std::unique_lock<std::mutex> lock(done_mutex);
  done_changed.wait(lock, [&] { return done; });
}

void ControlThread::NoteCommands(NodeHost* host) {
  const std::lock_guard<std::mutex> lock(mutex_);
  commanded_.push_back(host);
}

void ControlThread::Attach(std::shared_ptr<NodeHost> host) { hosts_.push_back(std::move(host)); }

void ControlThread::Detach(NodeHost* host) {
  std::erase(touched_, host);
  deadlines_.Clear(host);
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::erase(commanded_, host);
  }
  std::erase_if(hosts_, [host](const std::shared_ptr<NodeHost>& attached) { return attached.get() == host; });
}

uv_buf_t ControlThread::ReceiveBuffer() {
  return uv_buf_init(receive_buffer_.data(), static_cast<unsigned>(receive_buffer_.size()));
}

void ControlThread::EnsureReserve() {
  if (!reserve_.IsOpen()) reserve_ = Descriptor(open("/dev/null", O_RDONLY | O_CLOEXEC));
}

void ControlThread::WithReserve(const std::function<void()>& run) {
  reserve_ = Descriptor();
  run();
  EnsureReserve();
}

uint64_t ControlThread::Now() {
  const uint64_t now_us = UnslewedUs();
  core::LocalPause local_pause = pause_meter_.Tick(now_us);
  local_pause.gap_us += TakeSuspendedUs();
  if (local_pause.Any()) {
    paused_us_ += local_pause.late_us;
    turns_before_deadlines_ = kTurnsAfterPause;
    for (const auto& host : hosts_) host->OnLocalPause(local_pause, now_us);
  }
  return now_us;
}

uint64_t ControlThread::TakeSuspendedUs() {
#if defined(__linux__)
  timespec boot{};
  timespec awake{};
  clock_gettime(CLOCK_MONOTONIC, &awake);
  clock_gettime(CLOCK_BOOTTIME, &boot);
  const int64_t suspended_us =
      (boot.tv_sec - awake.tv_sec) * 1'000'000 + (boot.tv_nsec - awake.tv_nsec) / 1000;
  const int64_t grown_us = suspended_us - std::exchange(suspended_us_, suspended_us);
  // The first reading is only the baseline. A stop between the two clock reads also counts as a pause.
  if (std::exchange(knows_suspended_, true) && grown_us > int64_t{core::limits::kSelfPauseMs} * 1000) {
    return static_cast<uint64_t>(grown_us);
  }
#endif
  return 0;
}

void ControlThread::RunTasks() {
  std::vector<std::function<void()>> tasks;
  bool stopping;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    tasks.swap(tasks_);
    stopping = stopping_;
  }
  // Run tasks outside the lock, so that a slow one does not block other threads.
  for (const auto& task : tasks) task();
  // Once its handles are closed, the loop ends with the last DNS lookup.
  if (!stopping || uv_is_closing(reinterpret_cast<uv_handle_t*>(&wake_)) != 0) return;
  CloseHandle(&wake_);
  CloseHandle(&timer_);
  CloseHandle(&prepare_);
}

void ControlThread::OnWake() {
  BeginWakeUp();
  const uint64_t now_us = Now();
  RunTasks();
  RunCommands(now_us);
}

void ControlThread::RunCommands(uint64_t now_us) {
  std::vector<NodeHost*> commanded;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    commanded.swap(commanded_);
  }
  // The pointers are valid, because only tasks detach hosts.
  for (NodeHost* host : commanded) host->RunCommands(now_us);
}

void ControlThread::OnPrepare() {
  const uint64_t now_us = Now();
  // A host that is touched during this loop is handled after the next poll.
  for (NodeHost* host : std::exchange(touched_, {})) {
    host->Flush(now_us);
    if (const uint64_t at_us = host->NextDeadline(); at_us != core::kNever) {
      deadlines_.Set(host, at_us);
    } else {
      deadlines_.Clear(host);
    }
  }
  const uint64_t next_us = pause_meter_.Plan(deadlines_.Next());
  const bool soon = turns_before_deadlines_ > 0 || next_us <= now_us;
  // Refresh libuv's cached time, which may be stale after a long callback.
  uv_update_time(&loop_);
  // Rounded up to libuv's milliseconds; one that still comes early finds nothing due and is armed again.
  const uint64_t timeout_ms = soon ? 0 : (next_us - now_us + 999) / 1000;
  uv_timer_start(
      &timer_, [](uv_timer_t* h) { static_cast<ControlThread*>(h->data)->OnTimer(); }, timeout_ms, 0);
}

void ControlThread::OnTimer() {
  const uint64_t now_us = Now();
  // Run commands that were queued without a wake-up (`has_more`).
  RunCommands(now_us);
  // After a pause, poll the sockets first. OnPrepare rearms the timer immediately.
  if (turns_before_deadlines_ > 0) {
    --turns_before_deadlines_;
    return;
  }
  // OnPrepare reinserts each host, so none fires twice here.
  while (const std::optional<NodeHost*> host = deadlines_.PopDue(now_us)) (*host)->OnDeadline(now_us);
}

}  // namespace skein::io
