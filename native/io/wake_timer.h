// A one-shot timer in the kernel, for which one thread waits. Other threads set and clear it without waking that
// thread, which a condition variable cannot do.
#pragma once

#include <chrono>

#include "descriptor.h"

namespace skein::io {

class WakeTimer {
 public:
  // Returns false if the process has no free descriptor. The other methods need an open timer.
  bool Open();
  void Close() { descriptor_ = Descriptor(); }

  // Replaces any earlier setting. `delay` must be positive, and less than a second.
  void Set(std::chrono::microseconds delay);
  void Clear();
  // Blocks until the timer expires. It may return earlier.
  void Wait();

 private:
  Descriptor descriptor_;
};

}  // namespace skein::io
