// Measures pauses and timer lag of this process, so that peers are not blamed for them.
#pragma once

#include <algorithm>
#include <cstdint>

#include "limits.h"

namespace skein::core {

// The local pause that one clock reading reveals.
struct LocalPause {
  uint64_t gap_us = 0;   // time since the last reading, if above kSelfPauseMs; else 0
  uint64_t late_us = 0;  // time since the planned wake-up, which the detectors discount

  bool Any() const { return gap_us != 0 || late_us != 0; }
};

// Call Tick with every clock reading, and at the latest when Plan says.
class PauseMeter {
 public:
  LocalPause Tick(uint64_t now_us) {
    LocalPause local_pause;
    if (last_us_ != 0 && now_us > last_us_) {
      const uint64_t gap_us = now_us - last_us_;
      const uint64_t late_us = now_us > expected_us_ ? now_us - expected_us_ : 0;
      if (gap_us > uint64_t{limits::kSelfPauseMs} * 1000 + extra_us_) local_pause.gap_us = gap_us;
      if (late_us >= uint64_t{limits::kLatenessMinMs} * 1000) local_pause.late_us = late_us;
    }
    last_us_ = now_us;
    extra_us_ = 0;
    expected_us_ = now_us + uint64_t{limits::kTickMs} * 1000;
    return local_pause;
  }

  // Returns the next wake-up: the deadline, clamped between the last reading and one tick after it. Without a
  // deadline (UINT64_MAX), no peer can be blamed for a pause, and the tick is longer.
  uint64_t Plan(uint64_t deadline_us) {
    extra_us_ = deadline_us == UINT64_MAX ? uint64_t{limits::kIdleTickMs - limits::kTickMs} * 1000 : 0;
    expected_us_ = std::clamp(deadline_us, last_us_, last_us_ + uint64_t{limits::kTickMs} * 1000 + extra_us_);
    return expected_us_;
  }

 private:
  uint64_t last_us_ = 0;
  uint64_t expected_us_ = 0;
  uint64_t extra_us_ = 0;  // by how much the planned sleep exceeds kTickMs
};

}  // namespace skein::core
