// Decides whether the event loop polls before it sleeps. It makes no system call and reads no clock.
// See "Polling" in docs/internals/data-lanes.md.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace skein::io {

// Which of the last eight waits of one kind have ended with a frame in time.
class WaitHistory {
 public:
  void Add(bool was_short) { bits_ = static_cast<uint8_t>(bits_ << 1 | (was_short ? 1 : 0)); }
  bool ExpectsFrame() const { return std::popcount(bits_) >= 6; }

 private:
  uint8_t bits_ = 0;
};

// The time for which one thread may poll.
class PollBudget {
 public:
  // The CPU time of a sleep and its wake-up, which a successful poll saves.
  static constexpr int64_t kWakeUpNs = 40'000;
  // The budget also earns one part in this many of the time that passes, so that polling is tried again.
  static constexpr int64_t kTimeShare = 100;
  // Covers a poll that loses its core for a time slice.
  static constexpr int64_t kSavedMaxNs = 4'000'000;
  // Bounds the pause after the process was stopped during a poll.
  static constexpr int64_t kDebtMaxNs = 50'000'000;

  bool Allows(uint64_t now_ns) {
    balance_ns_ = std::min(balance_ns_ + static_cast<int64_t>(now_ns - at_ns_) / kTimeShare, kSavedMaxNs);
    at_ns_ = now_ns;
    // Both ends must poll for a while before waits shorten, so a pause ends only with some savings.
    is_paused_ = balance_ns_ < (is_paused_ ? kSavedMaxNs / 4 : 0);
    return !is_paused_;
  }

  void Charge(uint64_t polled_ns, bool saved_sleep) {
    balance_ns_ += (saved_sleep ? kWakeUpNs : 0) - static_cast<int64_t>(polled_ns);
    balance_ns_ = std::max(balance_ns_, -kDebtMaxNs);
  }

 private:
  uint64_t at_ns_ = 0;
  int64_t balance_ns_ = 0;
  bool is_paused_ = false;
};

}  // namespace skein::io
