// The clock of the control thread and of JavaScript's `systemClock`, and so of leases.
//
// NTP daemons correct the date by changing the rate of CLOCK_MONOTONIC, chrony by up to 8.3%. They never change this
// clock. Do not compare its readings with those of `uv_hrtime`, which follows CLOCK_MONOTONIC as libuv's timers do.
#pragma once

#include <time.h>

#include <cstdint>

namespace skein::io {

inline uint64_t UnslewedUs() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC_RAW, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000 + static_cast<uint64_t>(now.tv_nsec) / 1000;
}

}  // namespace skein::io
