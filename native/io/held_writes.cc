// The thread ticks while there are bursts. A timer for each burst would cost the system calls that holding saves.
#include "held_writes.h"

#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>

#include <cstdlib>
#include <utility>

#include "descriptor.h"

namespace skein::io {
namespace {

constexpr int kTicksAfterBurst = 4;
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
  // The new thread inherits a full signal mask, which leaves signals to the main thread.
  sigset_t all;
  sigset_t former;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &former);
  started_ = uv_thread_create(&thread_, [](void* self) { static_cast<HeldWrites*>(self)->Run(); }, this) == 0;
  pthread_sigmask(SIG_SETMASK, &former, nullptr);
  if (!started_) return false;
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
  }
  changed_.notify_one();
  uv_thread_join(&thread_);
  stopping_ = false;
}

void HeldWrites::Add(int socket, std::span<const core::Bytes> parts) {
  std::unique_lock<std::mutex> lock(mutex_);
  std::vector<uint8_t>& bytes = by_socket_[socket];
  bytes.reserve(kInitialHeldBytes);
  for (const core::Bytes part : parts) bytes.insert(bytes.end(), part.begin(), part.end());
  const bool is_asleep = std::exchange(ticks_left_, kTicksAfterBurst) == 0;
  lock.unlock();
  if (is_asleep) changed_.notify_one();
}

std::vector<uint8_t> HeldWrites::Take(int socket) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto entry = by_socket_.extract(socket);
  return entry.empty() ? std::vector<uint8_t>() : std::move(entry.mapped());
}

void HeldWrites::SendAll() {
  const std::lock_guard<std::mutex> lock(mutex_);
  SendLocked();
}

void HeldWrites::SendLocked() {
  for (auto& [socket, bytes] : by_socket_) {
    if (bytes.empty()) continue;
    // After an error the bytes stay, so the event loop's own attempt fails too, and reports it.
    const ssize_t count = send(socket, bytes.data(), bytes.size(), kSendFlags);
    if (count > 0) bytes.erase(bytes.begin(), bytes.begin() + count);
  }
}

void HeldWrites::Run() {
#if defined(__linux__)
  pthread_setname_np(pthread_self(), "skein-writes");
#endif
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return stopping_ || ticks_left_ > 0; });
    if (changed_.wait_for(lock, kWaitMax, [this] { return stopping_; })) return;
    --ticks_left_;
    SendLocked();
  }
}

}  // namespace skein::io
