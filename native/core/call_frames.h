// Finds the calls in the bytes of a data lane. A call is a request or response, with the headers frame before it and
// the ack behind it, if it has them. This only chooses how JavaScript gets the bytes: it checks all frames itself.
#pragma once

#include <cstddef>

#include "bytes.h"

namespace skein::core {

// The bounds of a read that is split. A larger batch is cheaper in one callback.
inline constexpr size_t kSplitCallsMax = 4;
inline constexpr size_t kSplitBytesMax = 4096;

struct CallFrames {
  size_t size = 0;  // of all its frames
  Bytes body;
};

// Returns the call at the start of `bytes`. Its size is 0 if they start with anything else, or with a part of a call.
CallFrames FirstCall(Bytes bytes);

// Returns the size of the first call if `read` is only calls, within the bounds above. Otherwise the size of `read`.
size_t SplitPoint(Bytes read);

// Whether `bytes` start with a response that has no headers.
bool StartsWithResponse(Bytes bytes);

}  // namespace skein::core
