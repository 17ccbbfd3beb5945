// What has to hold in a process before the addon does anything there.
#pragma once

#include "napi_headers.h"

namespace skein::binding {

// Makes the library stay in memory, and looks whether the CPU can run it. False: an exception says what is wrong.
bool CheckHost(Napi::Env env);

}  // namespace skein::binding
