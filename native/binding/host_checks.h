// Preconditions that are checked when the addon loads.
#pragma once

#include "napi_headers.h"

namespace skein::binding {

// Pins the library and checks the CPU. On failure, returns false with a pending exception.
bool CheckHost(Napi::Env env);

}  // namespace skein::binding
