// Each method passes one input to the control plane and returns its effect log. Like ControlThread, the
// wrapper measures local pauses, and then defers deadlines until buffered input has been read.
#include "plane_wrap.h"

#include <algorithm>
#include <cstring>
#include <cstring>
#include <limits>
#include <vector>

#include "../core/limits.h"
#include "../io/node_host.h"
#include "../io/openssl_auth.h"
#include "env_state.h"
#include "plane_values.h"
#include "values.h"

namespace skein::binding {
namespace {

// Uses real HMACs but seeded nonces, so that runs are reproducible.
class SeededAuth final : public core::Authenticator {
 public:
  explicit SeededAuth(uint64_t seed) : random_(seed) {}

  void RandomBytes(uint8_t* to, size_t count) override {
    std::generate_n(to, count, [this] { return static_cast<uint8_t>(random_.Next()); });
  }
  void Hmac(core::Bytes key, std::span<const core::Bytes> parts, uint8_t* out32) const override {
    openssl_.Hmac(key, parts, out32);
  }

 private:
  core::Random random_;
  io::OpensslAuth openssl_;
};

uint64_t WholeOf(const Napi::Value& value) {
  return value.IsNumber() ? static_cast<uint64_t>(value.As<Napi::Number>().Int64Value()) : 0;
}

uint32_t CodeOf(const Napi::Value& value) { return static_cast<uint32_t>(WholeOf(value)); }

}  // namespace

Napi::Function PlaneWrap::Define(Napi::Env env) {
  return DefineClass(env, "ControlPlane",
                     {
                         InstanceMethod<&PlaneWrap::Accepted>("accepted"),
                         InstanceMethod<&PlaneWrap::Connected>("connected"),
                         InstanceMethod<&PlaneWrap::ConnectFailed>("connectFailed"),
                         InstanceMethod<&PlaneWrap::Data>("data"),
                         InstanceMethod<&PlaneWrap::End>("end"),
                         InstanceMethod<&PlaneWrap::Deadline>("deadline"),
                         InstanceMethod<&PlaneWrap::Connect>("connect"),
                         InstanceMethod<&PlaneWrap::Disconnect>("disconnect"),
                         InstanceMethod<&PlaneWrap::Watch>("watch"),
                         InstanceMethod<&PlaneWrap::Unwatch>("unwatch"),
                         InstanceMethod<&PlaneWrap::Probe>("probe"),
                         InstanceMethod<&PlaneWrap::Quarantine>("quarantine"),
                         InstanceMethod<&PlaneWrap::OpenLane>("openLane"),
                         InstanceMethod<&PlaneWrap::SetHeartbeat>("setHeartbeat"),
                         InstanceMethod<&PlaneWrap::RecordBeats>("recordBeats"),
                         InstanceMethod<&PlaneWrap::PlanPings>("planPings"),
                         InstanceMethod<&PlaneWrap::Echoes>("echoes"),
                         InstanceMethod<&PlaneWrap::Close>("close"),
                         InstanceMethod<&PlaneWrap::Send>("send"),
                         InstanceMethod<&PlaneWrap::TakeLog>("takeLog"),
                         InstanceMethod<&PlaneWrap::NextConnection>("nextConnection"),
                         InstanceMethod<&PlaneWrap::ConnectionCount>("connectionCount"),
                         InstanceMethod<&PlaneWrap::Written>("written"),
                         InstanceMethod<&PlaneWrap::SetLoopAge>("setLoopAge"),
                         InstanceMethod<&PlaneWrap::InboxTaken>("inboxTaken"),
                         InstanceMethod<&PlaneWrap::Peers>("peers"),
                         InstanceMethod<&PlaneWrap::Counters>("counters"),
                     });
}

PlaneWrap::PlaneWrap(const Napi::CallbackInfo& info) : Napi::ObjectWrap<PlaneWrap>(info) {
  const bool typed = info[0].IsObject() && info[1].IsArrayBuffer() && info[2].IsNumber();
  if (!typed || info[1].As<Napi::ArrayBuffer>().ByteLength() < sizeof(double)) {
    Napi::TypeError::New(info.Env(), "ControlPlane(options, memory, nowUs)").ThrowAsJavaScriptException();
    return;
  }
  auto memory = info[1].As<Napi::ArrayBuffer>();
  memory_ = Napi::Persistent(memory);
  const std::span<uint8_t> scratch = EnvState::Of(info.Env())->LogMemory();
  log_ = std::make_unique<EffectLog>(scratch.first(std::min(scratch.size(), memory.ByteLength())));
  core::ControlPlaneOptions options = PlaneOptionsOf(info[0].As<Napi::Object>());
  if (!options.secrets.empty()) auth_ = std::make_unique<SeededAuth>(options.random_seed);
  plane_ = std::make_unique<core::ControlPlane>(std::move(options), log_.get(), &counters_, auth_.get());
  turned_us_ = WholeOf(info[2]);
  pause_meter_.Tick(turned_us_);
}

uint64_t PlaneWrap::Turn(const Napi::Value& now) {
  turned_us_ = std::max(turned_us_, WholeOf(now));
  log_->Begin();
  const core::LocalPause local_pause = pause_meter_.Tick(turned_us_);
  paused_ = local_pause.Any();
  held_ = held_ || paused_;
  if (paused_) plane_->OnLocalPause(local_pause, turned_us_);
  return turned_us_;
}

Napi::Value PlaneWrap::EndLog(Napi::Env env) {
  // Wake at least once per tick, as the control thread does, so that pauses can be measured.
  const uint64_t next_us = pause_meter_.Plan(held_ ? turned_us_ : plane_->NextDeadline());
  log_->SetNextDeadline(static_cast<double>(next_us));
  std::vector<uint8_t> spilled;
  const size_t bytes = log_->End(&spilled);
  if (bytes == 0) return BytesToValue(env, spilled);
  // JavaScript can detach `memory_` at any time, so the log is copied there only now.
  const core::Bytes log = EnvState::Of(env)->LogMemory().first(bytes);
  Napi::ArrayBuffer memory = memory_.Value();
  if (memory.ByteLength() < bytes) return BytesToValue(env, log);
  std::memcpy(memory.Data(), log.data(), bytes);
  return Napi::Number::New(env, static_cast<double>(bytes));
}

// ------------------------------------------------------------------ socket and timer inputs

Napi::Value PlaneWrap::Accepted(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[1]);
  const core::ConnectionId name = plane_->NextConnection();
  const std::string remote = info[0].IsString() ? info[0].As<Napi::String>().Utf8Value() : std::string();
  log_->Accepted(name);
  if (plane_->OnAccepted(remote, now_us) == 0) log_->Destroy(name);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Connected(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[1]);
  plane_->OnConnected(WholeOf(info[0]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::ConnectFailed(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[2]);
  plane_->OnConnectFailed(WholeOf(info[0]), static_cast<core::GatedReason>(CodeOf(info[1])), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Data(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[2]);
  plane_->OnData(WholeOf(info[0]), BytesOf(info[1]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::End(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[2]);
  plane_->OnEnd(WholeOf(info[0]), static_cast<core::EndKind>(CodeOf(info[1])), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Deadline(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[0]);
  // If this input revealed a pause, the sockets must be read before deadlines fire.
  if (!paused_) {
    held_ = false;
    plane_->OnDeadline(now_us);
  }
  return EndLog(info.Env());
}

// ------------------------------------------------------------------ commands

Napi::Value PlaneWrap::Connect(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[3]);
  plane_->Connect(EndpointOf(info[0], info[1]), UidOf(info[2]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Disconnect(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[2]);
  plane_->Disconnect(EndpointOf(info[0], info[1]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Watch(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[3]);
  plane_->Watch(UidOf(info[0]), EndpointOf(info[1], info[2]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Unwatch(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[1]);
  plane_->Unwatch(UidOf(info[0]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Probe(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[3]);
  plane_->Probe(UidOf(info[0]), EndpointOf(info[1], info[2]), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Quarantine(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[2]);
  plane_->Quarantine(UidOf(info[0]), static_cast<core::QuarantineReason>(CodeOf(info[1])), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::OpenLane(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[3]);
  plane_->OpenLane(UidOf(info[0]), static_cast<core::Lane>(CodeOf(info[1])), CodeOf(info[2]), now_us,
                   EndpointOf(info[4], info[5]));
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::SetHeartbeat(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[1]);
  plane_->SetHeartbeat(HeartbeatOf(info[0].As<Napi::Object>()), now_us);
  return EndLog(info.Env());
}

void PlaneWrap::RecordBeats(const Napi::CallbackInfo& info) {
  plane_->RecordBeats(info[0].IsBoolean() && info[0].As<Napi::Boolean>().Value());
}

Napi::Value PlaneWrap::PlanPings(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[1]);
  plane_->PlanPings(PingPlanOf(info[0].As<Napi::Object>()), now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Echoes(const Napi::CallbackInfo& info) {
  return EchoesToValue(info.Env(), plane_->Echoes(UidsOf(info[0]), std::max(turned_us_, WholeOf(info[1]))));
}

Napi::Value PlaneWrap::Close(const Napi::CallbackInfo& info) {
  const uint64_t now_us = Turn(info[0]);
  log_->ForgetLinks();
  plane_->Close(now_us);
  return EndLog(info.Env());
}

Napi::Value PlaneWrap::Send(const Napi::CallbackInfo& info) {
  const core::Uid uid = UidOf(info[0]);
  const core::Bytes bytes = BytesOf(info[1]);
  const core::ConnectionId link = log_->LinkTo(uid);
  const uint64_t outbox_bytes = log_->UnwrittenBytes(link) + core::kOverheadBytes + bytes.size();
  io::SendResult result = io::SendResult::kSent;
  log_->Begin();
  if (link == 0) {
    result = io::SendResult::kNoLink;
    counters_.Add(core::Counter::kSendNoLink);
  } else if (outbox_bytes > core::limits::kControlOutboxBytesMax) {
    result = io::SendResult::kOutboxFull;
    counters_.Add(core::Counter::kSendOutboxFull);
  } else {
    plane_->Send(uid, bytes, turned_us_);
  }
  return Napi::Number::New(info.Env(), static_cast<double>(result));
}

Napi::Value PlaneWrap::TakeLog(const Napi::CallbackInfo& info) { return EndLog(info.Env()); }

// ------------------------------------------------------------------ I/O state

Napi::Value PlaneWrap::NextConnection(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<double>(plane_->NextConnection()));
}

Napi::Value PlaneWrap::ConnectionCount(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<double>(log_->StreamCount()));
}

void PlaneWrap::Written(const Napi::CallbackInfo& info) {
  log_->Written(WholeOf(info[0]), WholeOf(info[1]));
}

void PlaneWrap::SetLoopAge(const Napi::CallbackInfo& info) { log_->SetLoopAge(CodeOf(info[0])); }

void PlaneWrap::InboxTaken(const Napi::CallbackInfo&) {
  log_->InboxTaken();
  counters_.Add(core::Counter::kWakeups);
}

Napi::Value PlaneWrap::Peers(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  Napi::Array array = Napi::Array::New(env);
  uint32_t at = 0;
  for (const core::PeerStatus& status : plane_->Peers(std::max(turned_us_, WholeOf(info[0])))) {
    array.Set(at++, PeerToValue(env, status, log_->UnwrittenBytes(status.link)));
  }
  return array;
}

Napi::Value PlaneWrap::Counters(const Napi::CallbackInfo& info) {
  return CountersToValue(info.Env(), counters_);
}

}  // namespace skein::binding
