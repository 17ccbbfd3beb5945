// A process that exits while our threads run takes OpenSSL down under them. So every call into it is made behind
// this gate: the exit waits for those who are inside, and whoever comes later waits for the end of the process.
#pragma once

namespace skein::io {

// Any number of threads may be inside at once, but none twice.
class InsideOpenssl {
 public:
  // On a JavaScript thread, before another thread enters: OpenSSL may register its own handler for the exit as
  // late as at its first call, and ours must run before that one.
  static void Prepare();

  InsideOpenssl();
  ~InsideOpenssl();
  InsideOpenssl(const InsideOpenssl&) = delete;
  InsideOpenssl& operator=(const InsideOpenssl&) = delete;
};

}  // namespace skein::io
