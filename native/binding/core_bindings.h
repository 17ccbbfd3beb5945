// Exposes the pure C++ code to JavaScript. The simulator runs the control plane, and tests compare the rest
// with the TypeScript implementation.
#pragma once

#include "napi_headers.h"

namespace skein::binding {

// Adds `ControlPlane`, `PhiAccrual`, `Backoff`, `crc32c`, the codecs and `limits` to `core`.
void DefineCore(Napi::Env env, Napi::Object core);

}  // namespace skein::binding
