// The ping of a JavaScript loop, over a libuv that can lose a wake-up: no processor does so on demand. These
// tests do not link libuv, so that its functions are free to be defined here.
#include "../io/js_loop.h"

#include "check.h"

namespace {

uv_async_t* g_handle = nullptr;
bool g_pending = false;

void Turn() {
  if (!g_pending) return;
  g_pending = false;
  g_handle->async_cb(g_handle);
}

}  // namespace

int uv_async_init(uv_loop_t*, uv_async_t* handle, uv_async_cb callback) {
  handle->async_cb = callback;
  g_handle = handle;
  return 0;
}

int uv_async_send(uv_async_t*) {
  g_pending = true;
  return 0;
}

void uv_ref(uv_handle_t*) {}
void uv_unref(uv_handle_t*) {}
void uv_close(uv_handle_t*, uv_close_cb) {}

namespace skein::io {
namespace {

TEST("js loop: a blocked loop ages, and an idle one recovers from a lost ping") {
  JsLoop loop;
  const JsLoop::OnTurn nothing = [](void*) {};
  CHECK(loop.Open(nullptr, nothing, nullptr) == 0);
  CHECK(loop.PingAndAge(1'000'000) == 0);
  g_pending = false;
  CHECK(loop.PingAndAge(2'000'000) == 1000);
  Turn();
  CHECK(loop.PingAndAge(3'000'000) == 0);
  CHECK(loop.PingAndAge(4'000'000) == 1000);
  CHECK(loop.PingAndAge(5'000'000) == 2000);
}

}  // namespace
}  // namespace skein::io
