// A control plane for the simulator, without sockets, thread or clock. JavaScript supplies timestamped inputs
// and reads the effects from a log.
#pragma once

#include <memory>

#include "../core/pause_meter.h"
#include "effect_log.h"
#include "napi_headers.h"

namespace skein::binding {

class PlaneWrap final : public Napi::ObjectWrap<PlaneWrap> {
 public:
  static Napi::Function Define(Napi::Env env);

  // (options, memory: ArrayBuffer, nowUs)
  explicit PlaneWrap(const Napi::CallbackInfo& info);

 private:
  // --- inputs: the last argument is the time in microseconds, above 0. The result is the length of the log
  // in `memory`, or a Uint8Array with a log that is too long for it.
  Napi::Value Accepted(const Napi::CallbackInfo& info);
  Napi::Value Connected(const Napi::CallbackInfo& info);
  Napi::Value ConnectFailed(const Napi::CallbackInfo& info);
  Napi::Value Data(const Napi::CallbackInfo& info);
  Napi::Value End(const Napi::CallbackInfo& info);
  Napi::Value Deadline(const Napi::CallbackInfo& info);
  Napi::Value Connect(const Napi::CallbackInfo& info);
  Napi::Value Disconnect(const Napi::CallbackInfo& info);
  Napi::Value Watch(const Napi::CallbackInfo& info);
  Napi::Value Unwatch(const Napi::CallbackInfo& info);
  Napi::Value Probe(const Napi::CallbackInfo& info);
  Napi::Value Quarantine(const Napi::CallbackInfo& info);
  Napi::Value OpenLane(const Napi::CallbackInfo& info);
  Napi::Value SetHeartbeat(const Napi::CallbackInfo& info);
  void RecordBeats(const Napi::CallbackInfo& info);
  Napi::Value PlanPings(const Napi::CallbackInfo& info);
  Napi::Value Echoes(const Napi::CallbackInfo& info);
  Napi::Value Close(const Napi::CallbackInfo& info);

  // (uid, bytes) -> 0 sent, 1 noLink, 2 outboxFull. What it writes is in the log that `takeLog` returns.
  Napi::Value Send(const Napi::CallbackInfo& info);
  Napi::Value TakeLog(const Napi::CallbackInfo& info);

  // --- I/O state
  Napi::Value NextConnection(const Napi::CallbackInfo& info);
  Napi::Value ConnectionCount(const Napi::CallbackInfo& info);
  void Written(const Napi::CallbackInfo& info);
  void SetLoopAge(const Napi::CallbackInfo& info);
  void InboxTaken(const Napi::CallbackInfo& info);
  Napi::Value Peers(const Napi::CallbackInfo& info);
  Napi::Value Counters(const Napi::CallbackInfo& info);

  // Starts the log for an input and returns its time. Reports any local pause to the plane first.
  uint64_t Turn(const Napi::Value& now);
  Napi::Value EndLog(Napi::Env env);

  // Keeps the log's buffer alive.
  Napi::Reference<Napi::ArrayBuffer> memory_;
  std::unique_ptr<EffectLog> log_;
  core::Counters counters_;
  std::unique_ptr<core::Authenticator> auth_;
  std::unique_ptr<core::ControlPlane> plane_;
  core::PauseMeter pause_meter_;
  uint64_t turned_us_ = 0;
  // `paused_`: the last input revealed a local pause. `held_`: deadlines wait until the sockets are read.
  bool paused_ = false;
  bool held_ = false;
};

}  // namespace skein::binding
