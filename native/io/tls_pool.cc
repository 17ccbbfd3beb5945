// More handshakes may be asked for than fit into their timeouts: a hundred nodes that start at once. Taken in turn,
// all would get half-way and none to the end. So what has begun is finished first, and then the newest begins, which
// has the most time left. What times out meanwhile has cost nothing, and is dialled again.
#include "tls_pool.h"

#include <openssl/crypto.h>
#include <pthread.h>

#include <algorithm>
#include <utility>

#include "openssl_gate.h"

namespace skein::io {
namespace {

// Of this control thread: one that was left to end by itself may still be there when the next one starts.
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

// It takes no signals, like the control thread whose mask it inherits.
bool HandshakePool::StartThread() {
  uv_thread_t thread{};
  if (uv_thread_create(&thread, [](void* pool) { static_cast<HandshakePool*>(pool)->Work(); }, this) != 0) {
    return false;
  }
  threads_.push_back(thread);
  return true;
}

void HandshakePool::Run(std::shared_ptr<HandshakeStep> step) {
  bool all_busy;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    (step->session->HasBegun() ? begun_ : fresh_).push_back(std::move(step));
    all_busy = begun_.size() + fresh_.size() > idle_threads_;
  }
  changed_.notify_one();
  // If none can be started, those that there are do the work.
  if (all_busy && threads_.size() < threads_max_) StartThread();
}

void HandshakePool::Cancel(const std::shared_ptr<HandshakeStep>& step) {
  step->on_done = nullptr;
  const std::lock_guard<std::mutex> lock(mutex_);
  std::erase(begun_, step);
  std::erase(fresh_, step);
}

std::shared_ptr<HandshakeStep> HandshakePool::AwaitStep() {
  std::unique_lock<std::mutex> lock(mutex_);
  ++idle_threads_;
  changed_.wait(lock, [this] { return ending_ || !begun_.empty() || !fresh_.empty(); });
  --idle_threads_;
  if (ending_) return nullptr;
  std::shared_ptr<HandshakeStep> step = std::move(begun_.empty() ? fresh_.back() : begun_.front());
  begun_.empty() ? fresh_.pop_back() : begun_.pop_front();
  return step;
}

void HandshakePool::Work() {
#if defined(__linux__)
  pthread_setname_np(pthread_self(), "skein-tls");
#endif
  while (std::shared_ptr<HandshakeStep> step = AwaitStep()) {
    const size_t taken = step->session->Shake(step->input, &step->output);
    step->input.erase(step->input.begin(), step->input.begin() + static_cast<ptrdiff_t>(taken));
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      done_.push_back(std::move(step));
    }
    // No wake-up is missed: libuv clears its flag before OnDone takes the lock, and reads it after we had it.
    uv_async_send(wake_);
  }
  // What OpenSSL keeps for this thread is freed behind the gate, and not when the thread ends.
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
}

}  // namespace skein::io
