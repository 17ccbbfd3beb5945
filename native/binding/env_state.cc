// Dispatches wake-ups from the control thread, and tears down an environment with open transports.
#include "env_state.h"

#include <cstdlib>
#include <mutex>
#include <thread>

#include "../io/openssl_gate.h"
#include "transport_wrap.h"

namespace skein::binding {

struct EnvState::Registry {
  std::mutex mutex;
  std::unordered_map<EnvState*, std::thread::id> threads;
};

// Deliberately leaked, because it is used during the exit.
EnvState::Registry& EnvState::Living() {
  static Registry* const registry = [] {
    // Handlers run in reverse order. OnProcessExit waits for the control thread, which a shut gate stops for good.
    io::InsideOpenssl::Prepare();
    std::atexit(OnProcessExit);
    return new Registry;
  }();
  return *registry;
}

// Freed by the cleanup hook, not by a finalizer: libuv still needs the handle when finalizers run.
void KeepForCleanupHook(Napi::Env, EnvState*) {}

EnvState* EnvState::Create(Napi::Env env) {
  uv_loop_t* loop = nullptr;
  auto* state = new EnvState(env);
  const auto on_turn = [](void* data) { static_cast<EnvState*>(data)->OnTurn(); };
  if (napi_get_uv_event_loop(env, &loop) != napi_ok || state->loop_.Open(loop, on_turn, state) != 0) {
    delete state;
    Napi::Error::New(env, "no event loop").ThrowAsJavaScriptException();
    return nullptr;
  }
  const auto on_cleanup = [](napi_async_cleanup_hook_handle hook, void* data) {
    static_cast<EnvState*>(data)->OnCleanup(hook);
  };
  // Asynchronous, because a libuv handle is closed only after one more turn of the loop.
  napi_add_async_cleanup_hook(env, on_cleanup, state, &state->hook_);
  env.SetInstanceData<EnvState, &KeepForCleanupHook>(state);
  const std::lock_guard<std::mutex> lock(Living().mutex);
  Living().threads.emplace(state, std::this_thread::get_id());
  return state;
}

void EnvState::Add(const io::NodeHost* host, TransportWrap* transport) { open_.emplace(host, transport); }

void EnvState::Remove(const io::NodeHost* host) { open_.erase(host); }

// process.exit and an uncaught exception skip the cleanup hooks. Node.js calls `exit` after it has joined its workers
// and libuv's thread pool, so no JavaScript can run here. An `exit` listener could not know that it is the last code.
void EnvState::OnProcessExit() {
  const std::lock_guard<std::mutex> lock(Living().mutex);
  for (const auto& [state, thread] : Living().threads) {
    // Foreign code can call `exit` while another thread still uses its environment.
    if (thread != std::this_thread::get_id()) continue;
    // Peers should get the last messages before they see the control links close.
    state->lanes_.Table()->SendAtExit();
    // OpenSSL is destroyed next, and the control thread uses it.
    for (const auto& [host, transport] : state->open_) transport->LeaveControlThread();
  }
}

void EnvState::OnTurn() {
  for (const void* host : loop_.TakeWoken()) {
    // An earlier callback may have closed this transport.
    const auto entry = open_.find(host);
    if (entry != open_.end()) entry->second->OnWake();
  }
}

void EnvState::OnCleanup(napi_async_cleanup_hook_handle hook) {
  hook_ = hook;
  {
    const std::lock_guard<std::mutex> lock(Living().mutex);
    Living().threads.erase(this);
  }
  lanes_.Table()->SendAtExit();
  // From here on nothing wakes this loop. The control thread stops with the last transport of the process.
  while (!open_.empty()) open_.begin()->second->Abandon();
  const auto on_lanes_closed = [](void* data) {
    static_cast<EnvState*>(data)->loop_.Close(
        [](void* of_loop) {
          auto* state = static_cast<EnvState*>(of_loop);
          napi_remove_async_cleanup_hook(state->hook_);
          delete state;
        },
        data);
  };
  lanes_.Close(on_lanes_closed, this);
}

}  // namespace skein::binding
