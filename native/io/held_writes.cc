// Waking the thread costs about as much CPU time as half a call, so a busy event loop clears the timer in time. It
// does not do so after each write, which would cost the system calls that holding saves.
#include "held_writes.h"

#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>

#include <cstdlib>
#include <utility>

#include "descriptor.h"

namespace skein::io {
namespace {

// The timer is cleared in the last quarter of its time.
constexpr uint64_t kClearAfterNs = std::chrono::nanoseconds(HeldWrites::kWaitMax).count() * 3 / 4;
constexpr size_t kInitialHeldBytes = 1024;

// Sends all held bytes when the process exits. An `exit` listener is not enough, because an earlier one can end
// the process.
struct ExitList {
  std::mutex mutex;
  std::vector<HeldWrites*> entries;

  // Deliberately leaked, because other threads may still run during the exit.
  static ExitList& Get() {
    static ExitList* const list = [] {
      std::atexit([] {
        const std::lock_guard<std::mutex> lock(Get().mutex);
        for (HeldWrites* writes : Get().entries) writes->SendAll();
      });
      return new ExitList;
    }();
    return *list;
  }
};

}  // namespace

bool HeldWrites::Start() {
  if (started_) return true;
  if (!timer_.Open()) return false;
  // The new thread inherits a full signal mask, which leaves signals to the main thread.
  sigset_t all;
  sigset_t former;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &former);
  started_ = uv_thread_create(&thread_, [](void* self) { static_cast<HeldWrites*>(self)->Run(); }, this) == 0;
  pthread_sigmask(SIG_SETMASK, &former, nullptr);
  if (!started_) {
    timer_.Close();
    return false;
  }
  const std::lock_guard<std::mutex> lock(ExitList::Get().mutex);
  ExitList::Get().entries.push_back(this);
  return true;
}

void HeldWrites::Stop() {
  if (!std::exchange(started_, false)) return;
  {
    const std::scoped_lock lock(ExitList::Get().mutex, mutex_);
    std::erase(ExitList::Get().entries, this);
    stopping_ = true;
    timer_.Set(std::chrono::microseconds(1));
  }
  uv_thread_join(&thread_);
  timer_.Close();
  stopping_ = false;
  is_timer_set_ = false;
  clear_at_ns_ = kNever;
}

void HeldWrites::Add(int socket, std::span<const core::Bytes> parts, uint64_t now_ns) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!taken_.empty() && !by_socket_.contains(socket)) {
    taken_.key() = socket;
    taken_.mapped().clear();
    by_socket_.insert(std::exchange(taken_, {}));
  }
  std::vector<uint8_t>& bytes = by_socket_[socket];
  bytes.reserve(kInitialHeldBytes);
  for (const core::Bytes part : parts) bytes.insert(bytes.end(), part.begin(), part.end());
  if (std::exchange(is_timer_set_, true)) return;
  timer_.Set(kWaitMax);
  clear_at_ns_ = now_ns + kClearAfterNs;
}

void HeldWrites::OnEmpty() {
  if (clear_at_ns_ == kNever || uv_hrtime() < clear_at_ns_) return;
  clear_at_ns_ = kNever;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(is_timer_set_, false)) timer_.Clear();
}

core::Bytes HeldWrites::Take(int socket) {
  const std::lock_guard<std::mutex> lock(mutex_);
  taken_ = by_socket_.extract(socket);
  return taken_.empty() ? core::Bytes() : core::Bytes(taken_.mapped());
}

void HeldWrites::SendAll() {
  const std::lock_guard<std::mutex> lock(mutex_);
  SendLocked();
}

bool HeldWrites::SendLocked() {
  bool has_rest = false;
  for (auto& [socket, bytes] : by_socket_) {
    if (bytes.empty()) continue;
    // After an error the bytes stay, so the event loop's own attempt fails too, and reports it.
    const ssize_t count = send(socket, bytes.data(), bytes.size(), kSendFlags);
    if (count > 0) bytes.erase(bytes.begin(), bytes.begin() + count);
    has_rest = has_rest || !bytes.empty();
  }
  return has_rest;
}

void HeldWrites::Run() {
#if defined(__linux__)
  pthread_setname_np(pthread_self(), "skein-writes");
#endif
  while (true) {
    timer_.Wait();
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopping_) return;
    is_timer_set_ = SendLocked();
    if (is_timer_set_) timer_.Set(kWaitMax);
  }
}

}  // namespace skein::io
