// Reads control plane options from JavaScript, and converts peer status and counters back.
#include "plane_values.h"

#include <string>
#include <utility>
#include <vector>

#include "values.h"

namespace skein::binding {
namespace {

core::DialOptions DialOf(const Napi::Object& object) {
  core::DialOptions dial;
  dial.connect_timeout_ms = CountOf(object, "connectTimeoutMs");
  dial.backoff_min_ms = CountOf(object, "backoffMinMs");
  dial.backoff_max_ms = CountOf(object, "backoffMaxMs");
  dial.backoff_watched_max_ms = CountOf(object, "backoffWatchedMaxMs");
  dial.confirm_gone_ms = CountOf(object, "confirmGoneMs");
  return dial;
}

// Maps a `DetectionPart` of `src/transport/transport.ts` to its bit. Returns 0 for parts of other layers.
uint8_t PartOf(const Napi::Value& name) {
  static const std::pair<const char*, core::DetectionPart> kParts[] = {
      {"nativeBeats", core::kNativeBeats}, {"ownPauses", core::kOwnPauses},
      {"sharedLateness", core::kSharedLateness}, {"localHealth", core::kLocalHealth},
      {"refusals", core::kRefusals}, {"sendTimes", core::kSendTimes},
  };
  const std::string text = name.IsString() ? name.As<Napi::String>().Utf8Value() : std::string();
  for (const auto& [known, part] : kParts) {
    if (text == known) return part;
  }
  return 0;
}

std::vector<std::vector<uint8_t>> SecretsOf(const Napi::Value& value) {
  std::vector<std::vector<uint8_t>> secrets;
  if (!value.IsArray()) return secrets;
  const auto array = value.As<Napi::Array>();
  for (uint32_t at = 0; at < array.Length(); ++at) {
    const core::Bytes secret = BytesOf(array.Get(at));
    secrets.emplace_back(secret.begin(), secret.end());
  }
  return secrets;
}

Napi::Object DetectionToValue(Napi::Env env, const core::PeerStatus& status) {
  const auto number = [env](double value) { return Napi::Number::New(env, value); };
  const core::DetectionTally& tally = status.tally;
  Napi::Object object = Napi::Object::New(env);
  object.Set("observedMs", number(status.observed_ms));
  object.Set("beats", number(tally.beats));
  object.Set("mistakes", number(tally.mistakes));
  object.Set("mistakenMs", number(tally.mistaken_ms));
  object.Set("suspectAfterMs", number(status.suspect_after_ms));
  object.Set("latenessMeanMs", number(status.lateness_mean_ms));
  object.Set("latenessDeviationMs", number(status.lateness_deviation_ms));
  Napi::Array shadows = Napi::Array::New(env);
  for (uint32_t at = 0; at < tally.shadows.size(); ++at) {
    Napi::Object shadow = Napi::Object::New(env);
    shadow.Set("factor", number(core::kShadowFactors[at]));
    shadow.Set("mistakes", number(tally.shadows[at].mistakes));
    shadow.Set("mistakenMs", number(tally.shadows[at].mistaken_ms));
    shadows.Set(at, shadow);
  }
  object.Set("shadows", shadows);
  return object;
}

}  // namespace

core::HeartbeatOptions HeartbeatOf(const Napi::Object& object) {
  core::HeartbeatOptions heartbeat;
  heartbeat.interval_ms = CountOf(object, "intervalMs");
  heartbeat.echo_every = CountOf(object, "echoEvery");
  heartbeat.phi_threshold = NumberOf(object, "phiThreshold");
  heartbeat.acceptable_pause_ms = CountOf(object, "acceptablePauseMs");
  heartbeat.min_std_deviation_ms = CountOf(object, "minStdDeviationMs");
  heartbeat.window_size = CountOf(object, "windowSize");
  heartbeat.stalled_after_ms = CountOf(object, "stalledAfterMs");
  heartbeat.freeze_tolerance_ms = CountOf(object, "freezeToleranceMs");
  const Napi::Value without = FieldOf(object, "without");
  if (without.IsArray()) {
    const auto parts = without.As<Napi::Array>();
    for (uint32_t at = 0; at < parts.Length(); ++at) heartbeat.without |= PartOf(parts.Get(at));
  }
  return heartbeat;
}

core::ControlPlaneOptions PlaneOptionsOf(const Napi::Object& object) {
  core::ControlPlaneOptions options;
  options.cluster = TextOf(object, "cluster");
  options.node_id = TextOf(object, "nodeId");
  options.uid = UidOf(object.Get("uid"));
  options.bind = EndpointOf(object.Get("host"), object.Get("port"));
  options.advertised = EndpointOf(object.Get("advertisedHost"), object.Get("advertisedPort"));
  options.heartbeat = HeartbeatOf(object.Get("heartbeat").As<Napi::Object>());
  options.dial = DialOf(object.Get("dial").As<Napi::Object>());
  options.random_seed = UidOf(object.Get("randomSeed"));
  options.host_tag = UidOf(object.Get("hostTag"));
  const Napi::Value system_lanes = object.Get("hasSystemLanes");
  options.has_system_lanes = system_lanes.IsBoolean() && system_lanes.As<Napi::Boolean>().Value();
  const Napi::Value standalone = object.Get("isStandalone");
  options.is_standalone = standalone.IsBoolean() && standalone.As<Napi::Boolean>().Value();
  options.secrets = SecretsOf(object.Get("secrets"));
  const Napi::Value trusted = object.Get("isNetworkTrusted");
  options.is_network_trusted = trusted.IsBoolean() && trusted.As<Napi::Boolean>().Value();
  return options;
}

std::vector<core::Uid> UidsOf(const Napi::Value& array) {
  std::vector<core::Uid> uids(array.IsArray() ? array.As<Napi::Array>().Length() : 0);
  for (uint32_t at = 0; at < uids.size(); ++at) uids[at] = UidOf(array.As<Napi::Array>().Get(at));
  return uids;
}

core::PingPlan PingPlanOf(const Napi::Object& object) {
  return {UidsOf(FieldOf(object, "witnesses")), CountOf(object, "delayMs"), CountOf(object, "intervalMs"),
          CountOf(object, "echoMs")};
}

Napi::Array EchoesToValue(Napi::Env env, const std::vector<core::EchoAges>& echoes) {
  Napi::Array array = Napi::Array::New(env);
  for (uint32_t at = 0; at < echoes.size(); ++at) {
    Napi::Object ages = Napi::Object::New(env);
    ages.Set("echoedMs", Napi::Number::New(env, echoes[at].echoed_ms));
    ages.Set("runMs", Napi::Number::New(env, echoes[at].run_ms));
    ages.Set("answeredMs", Napi::Number::New(env, echoes[at].answered_ms));
    array.Set(at, ages);
  }
  return array;
}

Napi::Object PeerToValue(Napi::Env env, const core::PeerStatus& status, uint64_t outbox_bytes) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("uid", UidToValue(env, status.uid));
  object.Set("address", EndpointToValue(env, status.address));
  object.Set("linked", Napi::Boolean::New(env, status.link != 0));
  object.Set("watched", Napi::Boolean::New(env, status.watched));
  object.Set("phi", Napi::Number::New(env, status.phi));
  object.Set("silentMs", Napi::Number::New(env, status.silent_ms));
  object.Set("loopAgeMs", Napi::Number::New(env, status.loop_age_ms));
  object.Set("rttMs", Napi::Number::New(env, status.rtt_ms));
  object.Set("outboxBytes", Napi::Number::New(env, static_cast<double>(outbox_bytes)));
  object.Set("detection", DetectionToValue(env, status));
  return object;
}

Napi::Object CountersToValue(Napi::Env env, const core::Counters& counters) {
  Napi::Object object = Napi::Object::New(env);
  const auto set = [&](const char* name, uint64_t value) {
    object.Set(name, Napi::Number::New(env, static_cast<double>(value)));
  };
#define X(name, field) set(#name, counters.Get(core::Counter::field));
  SKEIN_COUNTERS(X)
#undef X
  for (uint8_t at = 0; at < core::kBadInputReasons; ++at) {
    const auto reason = static_cast<core::BadInputReason>(at);
    set((std::string("badInput.") + core::NameOf(reason)).c_str(), counters.Get(reason));
  }
  return object;
}

}  // namespace skein::binding
