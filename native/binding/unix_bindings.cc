// Wraps the system calls of io/unix_lane.h. An argument of the wrong type is treated as -1.
#include "unix_bindings.h"

#include <utility>

#include "../io/unix_lane.h"
#include "env_state.h"
#include "values.h"

namespace skein::binding {
namespace {

int32_t NumberOrNone(const Napi::Value& value) {
  return value.IsNumber() ? value.As<Napi::Number>().Int32Value() : -1;
}

Napi::Value AdoptUnixSocket(const Napi::CallbackInfo& info) {
  io::HandedOver handed;
  handed.socket = io::DuplicateUnixSocket(NumberOrNone(info[0]), NumberOrNone(info[1]));
  io::LaneTable* table = EnvState::Of(info.Env())->Lanes()->Table();
  return Napi::Number::New(info.Env(), handed.socket.IsOpen() ? table->Adopt(std::move(handed)) : -1);
}

Napi::Value UserAtUnixSocket(const Napi::CallbackInfo& info) {
  const std::optional<uint32_t> user = io::UserAtOtherEnd(NumberOrNone(info[0]));
  return user.has_value() ? Napi::Number::New(info.Env(), *user) : info.Env().Undefined();
}

Napi::Value EndsOfLane(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const int fd = EnvState::Of(env)->Lanes()->Table()->DescriptorOf(NumberOrNone(info[0]));
  const std::optional<io::TcpEnds> ends = io::TcpEndsOf(fd);
  if (!ends.has_value()) return env.Undefined();
  Napi::Object object = Napi::Object::New(env);
  object.Set("local", EndpointToValue(env, ends->local));
  object.Set("remote", EndpointToValue(env, ends->remote));
  return object;
}

}  // namespace

Napi::Object DefineUnix(Napi::Env env) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("adopt", Napi::Function::New<AdoptUnixSocket>(env));
  object.Set("userAt", Napi::Function::New<UserAtUnixSocket>(env));
  object.Set("endsOf", Napi::Function::New<EndsOfLane>(env));
  return object;
}

}  // namespace skein::binding
