// Conversions of control plane options and status. The shapes are in `src/transport/native/addon.ts`.
#pragma once

#include <cstdint>

#include "../core/control_plane.h"
#include "napi_headers.h"

namespace skein::binding {

core::HeartbeatOptions HeartbeatOf(const Napi::Object& object);

// Without an advertised address that field stays empty.
core::ControlPlaneOptions PlaneOptionsOf(const Napi::Object& object);

std::vector<core::Uid> UidsOf(const Napi::Value& array);
core::PingPlan PingPlanOf(const Napi::Object& object);
Napi::Array EchoesToValue(Napi::Env env, const std::vector<core::EchoAges>& echoes);

Napi::Object PeerToValue(Napi::Env env, const core::PeerStatus& status, uint64_t outbox_bytes);
Napi::Object CountersToValue(Napi::Env env, const core::Counters& counters);

}  // namespace skein::binding
