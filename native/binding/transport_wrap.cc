// Forwards JavaScript calls to a NodeHost. Only Send, Available and Consume are on the message path.
#include "transport_wrap.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "../core/limits.h"
#include "env_state.h"
#include "loop_call.h"
#include "plane_values.h"
#include "values.h"

namespace skein::binding {
namespace {

io::NodeOptions OptionsOf(const Napi::Object& object) {
  io::NodeOptions options;
  options.plane = PlaneOptionsOf(object);
  if (object.Get("advertisedHost").IsString()) options.advertise = options.plane.advertised;
  const Napi::Value dials_only = object.Get("dialsOnly");
  options.dials_only = dials_only.IsBoolean() && dials_only.As<Napi::Boolean>().Value();
  return options;
}

bool IsRingSize(size_t bytes) {
  return std::has_single_bit(bytes) && bytes >= core::limits::kRingBytesMin &&
         bytes <= core::limits::kRingBytesMax;
}

}  // namespace

Napi::Function TransportWrap::Define(Napi::Env env) {
  return DefineClass(env, "NativeTransport",
                     {
                         InstanceMethod<&TransportWrap::Start>("start"),
                         InstanceMethod<&TransportWrap::Connect>("connect"),
                         InstanceMethod<&TransportWrap::Disconnect>("disconnect"),
                         InstanceMethod<&TransportWrap::Send>("send"),
                         InstanceMethod<&TransportWrap::Watch>("watch"),
                         InstanceMethod<&TransportWrap::Unwatch>("unwatch"),
                         InstanceMethod<&TransportWrap::Probe>("probe"),
                         InstanceMethod<&TransportWrap::Quarantine>("quarantine"),
                         InstanceMethod<&TransportWrap::OpenLane>("openLane"),
                         InstanceMethod<&TransportWrap::NoteAwaited>("noteAwaited"),
                         InstanceMethod<&TransportWrap::SetHeartbeat>("setHeartbeat"),
                         InstanceMethod<&TransportWrap::SetTls>("setTls"),
                         InstanceMethod<&TransportWrap::WithdrawTrust>("withdrawTrust"),
                         InstanceMethod<&TransportWrap::SetServerName>("setServerName"),
                         InstanceMethod<&TransportWrap::Sample>("sample"),
                         InstanceMethod<&TransportWrap::RecordBeats>("recordBeats"),
                         InstanceMethod<&TransportWrap::PlanPings>("planPings"),
                         InstanceMethod<&TransportWrap::Echoes>("echoes"),
                         InstanceMethod<&TransportWrap::AdoptLane>("adoptLane"),
                         InstanceMethod<&TransportWrap::CertificateOfLane>("certificateOfLane"),
                         InstanceMethod<&TransportWrap::Close>("close"),
                         InstanceMethod<&TransportWrap::Dispose>("dispose"),
                         InstanceMethod<&TransportWrap::Available>("available"),
                         InstanceMethod<&TransportWrap::Consume>("consume"),
                         InstanceMethod<&TransportWrap::Rewake>("rewake"),
                         InstanceMethod<&TransportWrap::Peers>("peers"),
                         InstanceMethod<&TransportWrap::Counters>("counters"),
                     });
}

TransportWrap::TransportWrap(const Napi::CallbackInfo& info) : Napi::ObjectWrap<TransportWrap>(info) {
  if (info[0].IsObject()) {
    options_ = OptionsOf(info[0].As<Napi::Object>());
  } else {
    Napi::TypeError::New(info.Env(), "NativeTransport(options)").ThrowAsJavaScriptException();
  }
}

TransportWrap::~TransportWrap() = default;

Napi::Value TransportWrap::Start(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const bool typed = info[0].IsArrayBuffer() && info[1].IsFunction();
  if (!typed || !IsRingSize(info[0].As<Napi::ArrayBuffer>().ByteLength())) {
    Napi::TypeError::New(env, "start(ring, onWake)").ThrowAsJavaScriptException();
    return env.Undefined();
  }
  if (host_ != nullptr) return Napi::Boolean::New(env, false);
  Napi::ArrayBuffer ring = info[0].As<Napi::ArrayBuffer>();
  ring_bytes_ = static_cast<uint32_t>(ring.ByteLength());
  memory_.reset(static_cast<uint8_t*>(std::calloc(ring_bytes_, 1)));
  io::ControlThread* thread = memory_ != nullptr ? io::ControlThread::Acquire() : nullptr;
  if (thread == nullptr) return Napi::Boolean::New(env, false);
  ring_ = Napi::Reference<Napi::ArrayBuffer>::New(ring, 1);
  on_wake_ = Napi::Persistent(info[1].As<Napi::Function>());
  EnvState* state = EnvState::Of(env);
  host_ = std::make_shared<io::NodeHost>(options_, thread, state->Loop(), memory_.get(), ring_bytes_);
  attached_ = true;
  // Prevent garbage collection while the control thread writes to the ring.
  Ref();
  state->Add(host_.get(), this);
  // Without a listener, the owner decides how long the process stays alive.
  if (!options_.dials_only) state->Loop()->Hold();
  host_->Start();
  return Napi::Boolean::New(env, true);
}

void TransportWrap::LeaveControlThread() {
  attached_ = false;
  host_->Abandon();
  io::ControlThread::Release();
}

void TransportWrap::Abandon() {
  if (!attached_) return;
  LeaveControlThread();
  EnvState* state = EnvState::Of(Env());
  state->Remove(host_.get());
  if (!options_.dials_only) state->Loop()->Unhold();
  memory_.reset();
  ring_.Reset();
  on_wake_.Reset();
  Unref();
}

void TransportWrap::Dispose(const Napi::CallbackInfo&) { Abandon(); }

void TransportWrap::OnWake() {
  if (!attached_ || !host_->TakeWake()) return;
  const napi_env env = Env();
  const Napi::HandleScope scope(env);
  CallFromLoop(env, Value(), on_wake_.Value(), 0, nullptr);
}

void TransportWrap::Connect(const Napi::CallbackInfo& info) {
  if (attached_) host_->Connect(EndpointOf(info[0], info[1]), UidOf(info[2]));
}

void TransportWrap::Disconnect(const Napi::CallbackInfo& info) {
  if (attached_) host_->Disconnect(EndpointOf(info[0], info[1]));
}

Napi::Value TransportWrap::Send(const Napi::CallbackInfo& info) {
  const bool has_more = info[2].IsBoolean() && info[2].As<Napi::Boolean>().Value();
  const io::SendResult result =
      attached_ ? host_->Send(UidOf(info[0]), BytesOf(info[1]), has_more) : io::SendResult::kNoLink;
  return Napi::Number::New(info.Env(), static_cast<double>(result));
}

void TransportWrap::Watch(const Napi::CallbackInfo& info) {
  if (attached_) host_->Watch(UidOf(info[0]), EndpointOf(info[1], info[2]));
}

void TransportWrap::Unwatch(const Napi::CallbackInfo& info) {
  if (attached_) host_->Unwatch(UidOf(info[0]));
}

void TransportWrap::Probe(const Napi::CallbackInfo& info) {
  if (attached_) host_->Probe(UidOf(info[0]), EndpointOf(info[1], info[2]));
}

void TransportWrap::Quarantine(const Napi::CallbackInfo& info) {
  if (!attached_ || !info[1].IsNumber()) return;
  const auto reason = static_cast<core::QuarantineReason>(info[1].As<Napi::Number>().Uint32Value());
  host_->Quarantine(UidOf(info[0]), reason);
}

void TransportWrap::OpenLane(const Napi::CallbackInfo& info) {
  if (!attached_ || !info[1].IsNumber() || !info[2].IsNumber()) return;
  const auto lane = static_cast<core::Lane>(info[1].As<Napi::Number>().Uint32Value());
  host_->OpenLane(UidOf(info[0]), lane, info[2].As<Napi::Number>().Uint32Value(), EndpointOf(info[3], info[4]));
}

void TransportWrap::Sample(const Napi::CallbackInfo& info) {
  if (!attached_ || !info[2].IsNumber() || !info[3].IsString()) return;
  const uint32_t dial = info[2].As<Napi::Number>().Uint32Value();
  host_->Sample(EndpointOf(info[0], info[1]), dial, info[3].As<Napi::String>().Utf8Value());
}

void TransportWrap::NoteAwaited(const Napi::CallbackInfo& info) {
  if (attached_) host_->NoteAwaited(EndpointOf(info[0], info[1]));
}

void TransportWrap::SetHeartbeat(const Napi::CallbackInfo& info) {
  if (attached_ && info[0].IsObject()) host_->SetHeartbeat(HeartbeatOf(info[0].As<Napi::Object>()));
}

void TransportWrap::SetServerName(const Napi::CallbackInfo& info) {
  if (!attached_ || !info[2].IsString()) return;
  host_->SetServerName(EndpointOf(info[0], info[1]), info[2].As<Napi::String>().Utf8Value());
}

Napi::Value TransportWrap::SetTls(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!info[0].IsObject()) return Napi::String::New(env, "no settings");
  if (host_ != nullptr && options_.tls == nullptr) return Napi::String::New(env, "started without TLS");
  const auto object = info[0].As<Napi::Object>();
  io::TlsSettings settings{TextOf(object, "cert"), TextOf(object, "key"), TextOf(object, "ca"), TextOf(object, "crl")};
  if (const uint32_t records = CountOf(object, "recordsPerKey"); records != 0) settings.records_per_key = records;
  std::string why;
  std::shared_ptr<const io::TlsContext> context = io::TlsContext::Create(settings, &why);
  if (context == nullptr) return Napi::String::New(env, why);
  options_.tls = context;
  if (attached_) host_->SetTls(std::move(context));
  return env.Undefined();
}

void TransportWrap::WithdrawTrust(const Napi::CallbackInfo&) {
  if (attached_) host_->WithdrawTrust();
}

void TransportWrap::RecordBeats(const Napi::CallbackInfo& info) {
  if (attached_) host_->RecordBeats(info[0].IsBoolean() && info[0].As<Napi::Boolean>().Value());
}

void TransportWrap::PlanPings(const Napi::CallbackInfo& info) {
  if (attached_ && info[0].IsObject()) host_->PlanPings(PingPlanOf(info[0].As<Napi::Object>()));
}

Napi::Value TransportWrap::Echoes(const Napi::CallbackInfo& info) {
  return attached_ ? EchoesToValue(info.Env(), host_->Echoes(UidsOf(info[0]))) : Napi::Array::New(info.Env());
}

Napi::Value TransportWrap::AdoptLane(const Napi::CallbackInfo& info) {
  int32_t index = -1;
  if (attached_ && info[0].IsNumber()) {
    const auto id = static_cast<core::ConnectionId>(info[0].As<Napi::Number>().Int64Value());
    io::HandedOver handed = host_->TakeHandOver(id);
    if (handed.socket.IsOpen()) index = EnvState::Of(info.Env())->Lanes()->Table()->Adopt(std::move(handed));
  }
  return Napi::Number::New(info.Env(), index);
}

Napi::Value TransportWrap::CertificateOfLane(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const int32_t index = info[0].IsNumber() ? info[0].As<Napi::Number>().Int32Value() : -1;
  const io::TlsSession* tls = EnvState::Of(env)->Lanes()->Table()->TlsOf(index);
  if (tls == nullptr) return env.Undefined();
  const std::vector<uint8_t> der = tls->PeerCertificate();
  return Napi::Buffer<uint8_t>::Copy(env, der.data(), der.size());
}

void TransportWrap::Close(const Napi::CallbackInfo&) {
  if (attached_) host_->Close();
}

Napi::Value TransportWrap::Available(const Napi::CallbackInfo& info) {
  return attached_ ? Publish(info.Env(), host_->Ring().Available()) : Napi::Number::New(info.Env(), 0);
}

Napi::Value TransportWrap::Publish(Napi::Env env, uint64_t end) {
  if (published_ < end) {
    Napi::ArrayBuffer ring = ring_.Value();
    auto* to = ring.ByteLength() == ring_bytes_ ? static_cast<uint8_t*>(ring.Data()) : nullptr;
    while (to != nullptr && published_ < end) {
      const uint64_t offset = published_ % ring_bytes_;
      const uint64_t count = std::min(end - published_, ring_bytes_ - offset);
      std::memcpy(to + offset, memory_.get() + offset, count);
      published_ += count;
    }
  }
  return Napi::Number::New(env, static_cast<double>(published_));
}

Napi::Value TransportWrap::Consume(const Napi::CallbackInfo& info) {
  if (!attached_ || !info[0].IsNumber()) return info[0];
  const auto position = static_cast<uint64_t>(info[0].As<Napi::Number>().Int64Value());
  return Publish(info.Env(), host_->Ring().Consume(position));
}

void TransportWrap::Rewake(const Napi::CallbackInfo&) {
  if (attached_) host_->WakeAgain();
}

Napi::Value TransportWrap::Peers(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  Napi::Array array = Napi::Array::New(env);
  if (!attached_) return array;
  uint32_t at = 0;
  for (const io::HostPeer& peer : host_->Peers()) {
    array.Set(at++, PeerToValue(env, peer.status, peer.outbox_bytes));
  }
  return array;
}

Napi::Value TransportWrap::Counters(const Napi::CallbackInfo& info) {
  const core::Counters none;
  return CountersToValue(info.Env(), host_ == nullptr ? none : host_->Counters());
}

}  // namespace skein::binding
