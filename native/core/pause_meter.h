// Measures pauses and timer lag of this process, so that peers are not blamed for them.
#pragma once

#include <cstdint>

#include "limits.h"

namespace skein::core {

// The local pause that one clock reading reveals.
struct LocalPause {
  uint64_t gap_us = 0;   // time since the last reading, if above kSelfPauseMs; else 0
  uint64_t late_us = 0;  // time since the planned wake-up, which the detectors discount

  bool Any() const { return gap_us != 0 || late_us != 0; }
};

// Call Tick with every clock reading, and at least every kTickMs.
class PauseMeter {
 public:
  LocalPause Tick(uint64_t now_us) {
    LocalPause local_pause;
    if (last_us_ != 0 && now_us > last_us_) {
      const uint64_t gap_us = now_us - last_us_;
      const uint64_t late_us = now_us > expected_us_ ? now_us - expected_us_ : 0;
      if (gap_us > uint64_t{limits::kSelfPauseMs} * 1000) local_pause.gap_us = gap_us;
      if (late_us >= uint64_t{limits::kLatenessMinMs} * 1000) local_pause.late_us = late_us;
    }
    last_us_ = now_us;
    expected_us_ = now_us + uint64_t{limits::kTickMs} * 1000;
    return local_pause;
  }

  // Sets the planned wake-up, clamped between the last reading and one tick after it.
  void Expect(uint64_t at_us) {
    if (at_us < expected_us_) expected_us_ = at_us > last_us_ ? at_us : last_us_;
  }

 private:
  uint64_t last_us_ = 0;
  uint64_t expected_us_ = 0;
};

}  // namespace skein::core
