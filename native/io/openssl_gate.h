// Guards OpenSSL calls against process exit, which destroys OpenSSL while the addon's threads still run. The
// exit waits for calls in progress, and later calls block forever.
#pragma once

namespace skein::io {

// A scope guard for every OpenSSL call. Threads may hold it concurrently, but must not nest it.
class InsideOpenssl {
 public:
  // Call on a JavaScript thread before any other thread uses the guard. It initialises OpenSSL first, so that
  // the guard's atexit handler runs before OpenSSL's.
  static void Prepare();

  InsideOpenssl();
  ~InsideOpenssl();
  InsideOpenssl(const InsideOpenssl&) = delete;
  InsideOpenssl& operator=(const InsideOpenssl&) = delete;
};

}  // namespace skein::io
