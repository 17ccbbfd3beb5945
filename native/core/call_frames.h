// Finds the calls in the bytes of a data lane. A call is a request or response, with the headers frame before it and
// the ack behind it, if it has them. This only saves JavaScript some work: it checks all frames itself.
#pragma once

#include <cstddef>

#include "bytes.h"

namespace skein::core {

struct CallFrames {
  size_t size = 0;  // of all its frames
  Bytes body;
};

// Returns the call at the start of `bytes`. Its size is 0 if they start with anything else, or with a part of a call.
CallFrames FirstCall(Bytes bytes);

// Whether `bytes` start with a response that has no headers.
bool StartsWithResponse(Bytes bytes);

}  // namespace skein::core
