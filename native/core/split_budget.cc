// Sustained batches use up the credit and earn none, so they stay whole.
#include "split_budget.h"

#include <algorithm>

#include "call_frames.h"

namespace skein::core {

size_t SplitBudget::CallbacksFor(Bytes read) {
  const size_t calls = read.size() > kBytesMax ? 0 : CountCalls(read);
  if (calls == 0) return 1;
  if (calls == 1 || (calls <= kFewCalls && read.size() <= kFewBytes)) {
    credit_ = std::min(credit_ + 1, kCreditMax);
    return calls;
  }
  if (calls > std::min(credit_, kCallsMax)) return 1;
  credit_ -= calls;
  return calls;
}

}  // namespace skein::core
