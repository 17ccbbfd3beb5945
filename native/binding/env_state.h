// The addon's state for one JavaScript environment (main thread or worker): its loop handle, open transports
// and data lanes. An async cleanup hook detaches the transports from the control thread, closes the handles,
// and then frees it.
#pragma once

#include <span>
#include <unordered_map>
#include <vector>

#include "../io/js_loop.h"
#include "lane_bindings.h"
#include "napi_headers.h"

namespace skein::io {
class NodeHost;
}

namespace skein::binding {

class TransportWrap;

class EnvState {
 public:
  // Registers itself with the environment; null with a pending exception when that fails.
  static EnvState* Create(Napi::Env env);
  static EnvState* Of(Napi::Env env) { return env.GetInstanceData<EnvState>(); }

  io::JsLoop* Loop() { return &loop_; }
  LaneBindings* Lanes() { return &lanes_; }
  // Scratch space that all of the simulator's control planes share for their logs.
  std::span<uint8_t> LogMemory() {
    log_memory_.resize(64 * 1024);
    return log_memory_;
  }
  // Registers a running transport, which is detached when the environment ends.
  void Add(const io::NodeHost* host, TransportWrap* transport);
  void Remove(const io::NodeHost* host);

 private:
  // The environments that have not been cleaned up, and their threads.
  struct Registry;

  explicit EnvState(napi_env env) : lanes_(env) {}

  static Registry& Living();
  static void OnProcessExit();
  void OnTurn();
  void OnCleanup(napi_async_cleanup_hook_handle hook);

  io::JsLoop loop_;
  LaneBindings lanes_;
  std::vector<uint8_t> log_memory_;
  std::unordered_map<const void*, TransportWrap*> open_;  // keyed by NodeHost
  napi_async_cleanup_hook_handle hook_ = nullptr;
};

}  // namespace skein::binding
