// What JavaScript needs to move lanes to Unix sockets.
#pragma once

#include "napi_headers.h"

namespace skein::binding {

// { adopt, userAt, endsOf }, as `NativeUnix` in src/transport/native/addon.ts says.
Napi::Object DefineUnix(Napi::Env env);

}  // namespace skein::binding
