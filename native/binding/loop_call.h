// Calls JavaScript from a libuv callback.
#pragma once

#include "napi_headers.h"

namespace skein::binding {

// Reports a pending exception as uncaught, so that it is not silently lost.
void ReportUncaught(napi_env env, napi_status status);

// Calls `function`, then runs ticks and microtasks. Requires a handle scope. Returns null if it threw (which
// is reported as uncaught) or if the environment is terminating.
napi_value CallFromLoop(napi_env env, napi_value receiver, napi_value function, size_t count,
                        const napi_value* arguments);

}  // namespace skein::binding
