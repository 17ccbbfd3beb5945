// Decides which reads of a thread are split into their calls. See "Calls that overlap" in docs/internals/data-lanes.md.
#pragma once

#include <cstddef>

#include "bytes.h"

namespace skein::core {

class SplitBudget {
 public:
  // A read within these bounds is always split.
  static constexpr size_t kFewCalls = 4;
  static constexpr size_t kFewBytes = 4 * 1024;
  // A larger one is cheaper in one callback, but only once V8 has compiled that path. It is split within these
  // bounds, and while such reads are rare.
  static constexpr size_t kCallsMax = 64;
  static constexpr size_t kBytesMax = 16 * 1024;
  static constexpr size_t kCreditMax = 4096;

  // Returns in how many callbacks to deliver `read`: one for each call, or one for all of it.
  size_t CallbacksFor(Bytes read);

 private:
  // Each read of a few calls adds one. Each call of a larger read that is split takes one.
  size_t credit_ = kCreditMax;
};

}  // namespace skein::core
