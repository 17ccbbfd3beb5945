// The JavaScript handle of a native transport. From `start` to `dispose`, its NodeHost is attached to the
// control thread, and it keeps itself and the ring alive.
#pragma once

#include <cstdlib>
#include <memory>

#include "../io/node_host.h"
#include "napi_headers.h"

namespace skein::binding {

class TransportWrap final : public Napi::ObjectWrap<TransportWrap> {
 public:
  static Napi::Function Define(Napi::Env env);

  // (options)
  explicit TransportWrap(const Napi::CallbackInfo& info);
  ~TransportWrap() override;

  // Called when the ring has new events.
  void OnWake();
  // Leaves the control thread at once; no event follows. Idempotent.
  void Abandon();
  // The part of Abandon that needs no V8. The transport must be attached.
  void LeaveControlThread();

 private:
  // (ring: ArrayBuffer, onWake: () => void). The ring's size must be a power of two. `dispose` releases both,
  // because onWake refers back to this object and the cycle would never be collected.
  Napi::Value Start(const Napi::CallbackInfo& info);
  void Connect(const Napi::CallbackInfo& info);
  void Disconnect(const Napi::CallbackInfo& info);
  Napi::Value Send(const Napi::CallbackInfo& info);
  void Watch(const Napi::CallbackInfo& info);
  void Unwatch(const Napi::CallbackInfo& info);
  void Probe(const Napi::CallbackInfo& info);
  void Quarantine(const Napi::CallbackInfo& info);
  void OpenLane(const Napi::CallbackInfo& info);
  // (handOver) -> index of a lane of this environment; -1 when its socket is gone.
  Napi::Value AdoptLane(const Napi::CallbackInfo& info);
  void NoteAwaited(const Napi::CallbackInfo& info);
  void SetHeartbeat(const Napi::CallbackInfo& info);
  // (settings) -> undefined, or OpenSSL's error. To enable TLS, call it before `start`.
  Napi::Value SetTls(const Napi::CallbackInfo& info);
  void Sample(const Napi::CallbackInfo& info);
  void SetServerName(const Napi::CallbackInfo& info);
  void WithdrawTrust(const Napi::CallbackInfo& info);
  void RecordBeats(const Napi::CallbackInfo& info);
  void PlanPings(const Napi::CallbackInfo& info);
  Napi::Value Echoes(const Napi::CallbackInfo& info);
  Napi::Value CertificateOfLane(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& info);
  void Dispose(const Napi::CallbackInfo& info);
  // Ring positions, exact as numbers up to 2^53 bytes.
  Napi::Value Available(const Napi::CallbackInfo& info);
  Napi::Value Consume(const Napi::CallbackInfo& info);
  // Schedules another wake-up for the events left in the ring.
  void Rewake(const Napi::CallbackInfo& info);
  Napi::Value Peers(const Napi::CallbackInfo& info);
  Napi::Value Counters(const Napi::CallbackInfo& info);

  // Copies the ring's new events, up to position `end`, to the same offsets of `ring_`. Returns `end`.
  Napi::Value Publish(Napi::Env env, uint64_t end);

  io::NodeOptions options_;
  // The control thread writes to `memory_` and never to `ring_`, which JavaScript could detach.
  std::unique_ptr<uint8_t, void (*)(void*)> memory_{nullptr, std::free};
  uint32_t ring_bytes_ = 0;
  uint64_t published_ = 0;
  Napi::Reference<Napi::ArrayBuffer> ring_;
  Napi::FunctionReference on_wake_;
  // Set from start on; after Abandon only its counters are still read.
  std::shared_ptr<io::NodeHost> host_;
  bool attached_ = false;
};

}  // namespace skein::binding
