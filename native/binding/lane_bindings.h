// Exposes an environment's LaneTable to JavaScript. It uses the Node-API C functions directly, because
// node-addon-api would double the cost of `write` and of the data callback.
#pragma once

#include "../io/lane_table.h"
#include "napi_headers.h"

namespace skein::binding {

class LaneBindings {
 public:
  explicit LaneBindings(napi_env env) : env_(env) {}

  // Creates the object described by `NativeLanes` in src/transport/native/addon.ts.
  Napi::Object Define();
  io::LaneTable* Table() { return &table_; }
  // Closes all lanes. Calls back, possibly synchronously, once libuv has released all handles.
  void Close(void (*on_closed)(void* data), void* data);

 private:
  static napi_value Start(napi_env env, napi_callback_info info);
  static napi_value SetBuffer(napi_env env, napi_callback_info info);
  static napi_value Attach(napi_env env, napi_callback_info info);
  static napi_value Write(napi_env env, napi_callback_info info);
  static napi_value Writev(napi_env env, napi_callback_info info);
  static napi_value SendCount(napi_env env, napi_callback_info info);
  static napi_value SetReading(napi_env env, napi_callback_info info);
  static napi_value Spin(napi_env env, napi_callback_info info);
  static napi_value Shutdown(napi_env env, napi_callback_info info);
  static napi_value Destroy(napi_env env, napi_callback_info info);

  // JavaScript can detach the buffer at any time, so its address is never stored.
  uint8_t* Buffer() const;
  uint32_t OnEvent(int32_t index, io::LaneEvent event, uint32_t bytes);

  napi_env env_;
  io::LaneTable table_;
  // Held from Start to Close.
  napi_ref buffer_ = nullptr;
  napi_ref on_event_ = nullptr;
  napi_async_context context_ = nullptr;
};

}  // namespace skein::binding
