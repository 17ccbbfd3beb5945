// Uses the Node-API C functions, because node-addon-api aborts if a call fails in a terminating environment.
#include "loop_call.h"

namespace skein::binding {

void ReportUncaught(napi_env env, napi_status status) {
  bool thrown = false;
  if (status != napi_ok) napi_is_exception_pending(env, &thrown);
  if (!thrown) return;
  napi_value exception = nullptr;
  napi_get_and_clear_last_exception(env, &exception);
  napi_fatal_exception(env, exception);
}

napi_value CallFromLoop(napi_env env, napi_value receiver, napi_value function, size_t count,
                        const napi_value* arguments) {
  napi_value result = nullptr;
  const napi_status status =
      napi_make_callback(env, nullptr, receiver, function, count, arguments, &result);
  ReportUncaught(env, status);
  return status == napi_ok ? result : nullptr;
}

}  // namespace skein::binding
