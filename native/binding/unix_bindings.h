// Bindings for moving lanes to Unix sockets.
#pragma once

#include "napi_headers.h"

namespace skein::binding {

// Creates the object described by `NativeUnix` in src/transport/native/addon.ts.
Napi::Object DefineUnix(Napi::Env env);

}  // namespace skein::binding
