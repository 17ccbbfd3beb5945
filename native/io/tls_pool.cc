// Schedules handshakes under overload, such as a hundred nodes starting at once. The priorities are:
// 1. Handshakes in progress.
// 2. Inbound handshakes, alternating between newest and oldest. The newest is least likely to have timed out,
//    and the oldest must not starve.
// 3. Outbound handshakes, in the order in which the HandshakeQueue starts them.
#include "tls_pool.h"

#include <openssl/crypto.h>
#include <pthread.h>

#include <algorithm>
#include <utility>

#include "openssl_gate.h"
#include "unslewed_clock.h"

namespace skein::io {
namespace {

// One dial runs after this many inbound handshakes, so that a flood cannot starve dialling.
constexpr uint32_t kAcceptsPerDial = 4;

// Per control thread, because a detached one may still exist when the next starts.
thread_local HandshakePool* g_pool = nullptr;

}  // namespace

std::shared_ptr<HandshakePool> HandshakePool::Of(uv_loop_t* loop) {
  if (g_pool != nullptr) return g_pool->shared_from_this();
  auto pool = std::make_shared<HandshakePool>();
  auto wake = std::make_unique<uv_async_t>();
  const auto on_wake = [](uv_async_t* handle) { static_cast<HandshakePool*>(handle->data)->OnDone(); };
  if (uv_async_init(loop, wake.get(), on_wake) != 0) return nullptr;
  pool->wake_ = wake.release();
  pool->wake_->data = pool.get();
  pool->threads_max_ = std::min(uv_available_parallelism(), tls_limits::kHandshakeThreadsMax);
  if (!pool->StartThread()) return nullptr;
  g_pool = pool.get();
  return pool;
}

HandshakePool::~HandshakePool() {
  g_pool = nullptr;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ending_ = true;
  }
  changed_.notify_all();
  for (uv_thread_t& thread : threads_) uv_thread_join(&thread);
  if (wake_ == nullptr) return;
  uv_close(reinterpret_cast<uv_handle_t*>(wake_),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_async_t*>(handle); });
}

// The thread inherits the control thread's mask, which blocks all signals.
bool HandshakePool::StartThread() {
  uv_thread_t thread{};
  if (uv_thread_create(&thread, [](void* pool) { static_cast<HandshakePool*>(pool)->Work(); }, this) != 0) {
    return false;
  }
  threads_.push_back(thread);
  return true;
}

void HandshakePool::Run(std::shared_ptr<HandshakeStep> step) {
  step->queued_us = UnslewedUs();
  bool all_busy;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto& steps = step->session->HasBegun() ? begun_ : step->input.empty() ? dials_ : accepts_;
    steps.push_back(std::move(step));
    all_busy = WaitingCount() > idle_threads_;
  }
  changed_.notify_one();
  // If the thread cannot be started, the existing ones do the work.
  if (all_busy && threads_.size() < threads_max_) StartThread();
}

void HandshakePool::Cancel(const std::shared_ptr<HandshakeStep>& step) {
  step->on_done = nullptr;
  const std::lock_guard<std::mutex> lock(mutex_);
  std::erase(begun_, step);
  std::erase(accepts_, step);
  std::erase(dials_, step);
}

bool HandshakePool::IsBehind(uint64_t now_us) {
  const std::lock_guard<std::mutex> lock(mutex_);
  NoteWaiting(now_us);
  return now_us < std::min(behind_until_us_, behind_since_us_ + tls_limits::kBehindUsMax);
}

void HandshakePool::NoteWaiting(uint64_t now_us) {
  const auto waits = [now_us](const auto& steps) {
    return !steps.empty() && steps.front()->queued_us + tls_limits::kBehindAfterUs < now_us;
  };
  if (!waits(begun_) && !waits(accepts_) && !waits(dials_)) return;
  if (now_us >= behind_until_us_) behind_since_us_ = now_us;
  behind_until_us_ = now_us + tls_limits::kBehindLastsUs;
}

std::shared_ptr<HandshakeStep> HandshakePool::AwaitStep() {
  std::unique_lock<std::mutex> lock(mutex_);
  ++idle_threads_;
  changed_.wait(lock, [this] { return ending_ || WaitingCount() != 0; });
  --idle_threads_;
  if (ending_) return nullptr;
  NoteWaiting(UnslewedUs());
  const bool is_dials_turn = !dials_.empty() && (accepts_.empty() || accepts_in_a_row_ >= kAcceptsPerDial);
  if (begun_.empty()) accepts_in_a_row_ = is_dials_turn ? 0 : accepts_in_a_row_ + 1;
  auto& steps = !begun_.empty() ? begun_ : is_dials_turn ? dials_ : accepts_;
  const auto next = &steps == &accepts_ && accepts_in_a_row_ % 2 == 1 ? steps.end() - 1 : steps.begin();
  std::shared_ptr<HandshakeStep> step = std::move(*next);
  steps.erase(next);
  return step;
}

void HandshakePool::Work() {
#if defined(__linux__)
  pthread_setname_np(pthread_self(), "skein-tls");
#endif
  while (std::shared_ptr<HandshakeStep> step = AwaitStep()) {
    const size_t taken = step->session->Handshake(step->input, &step->output);
    step->input.erase(step->input.begin(), step->input.begin() + static_cast<ptrdiff_t>(taken));
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      done_.push_back(std::move(step));
    }
    // No wake-up is lost: libuv clears its flag before OnDone locks, and this call reads it after the unlock.
    uv_async_send(wake_);
  }
  // Free OpenSSL's thread-local state under the guard, instead of at thread exit.
  const InsideOpenssl inside;
  OPENSSL_thread_stop();
}

void HandshakePool::OnDone() {
  std::vector<std::shared_ptr<HandshakeStep>> done;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    done.swap(done_);
  }
  for (const std::shared_ptr<HandshakeStep>& step : done) {
    if (const auto on_done = std::exchange(step->on_done, nullptr)) on_done(*step);
  }
  queue_.StartNext();
}

}  // namespace skein::io
