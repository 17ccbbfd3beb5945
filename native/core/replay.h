// Runs the production detector over a whole trace in one call. Benchmarks replay tens of millions of
// heartbeats, and a JavaScript call for each would cost more than the detector.
#pragma once

#include <span>

#include "phi_accrual.h"

namespace skein::core {

// Feeds the heartbeats in order, and writes the suspicion deadline after each to `fresh_until_ms`. As in the
// control plane, a gap that caused a suspicion is not sampled. Stops at the end of the shortest span.
void Replay(PhiAccrual& detector, std::span<const double> arrived_ms, std::span<const double> sent_ms,
            std::span<double> fresh_until_ms);

}  // namespace skein::core
