// Detects the end of recurring heartbeat delays, such as those of a flapping switch. The detector can then
// ignore the delayed samples, instead of staying slow for a whole window. The delays are over once none has
// occurred for twice their longest gap, so periodic ones never are. The TypeScript equivalent is in
// `src/transport/detectors/phi-sent.ts`.
#pragma once

#include <algorithm>
#include <cstdint>

namespace skein::core {

class RecurringDelays {
 public:
  // A delay after `window_size` timely heartbeats starts a new series.
  explicit RecurringDelays(uint32_t window_size) : window_size_(window_size) {}

  void Note(double now_ms, bool delayed) {
    if (delayed) {
      if (beats_since_ >= window_size_) count_ = 0;
      pause_ms_max_ = count_ == 0 ? 0 : std::max(pause_ms_max_, now_ms - last_ms_);
      ++count_;
      last_ms_ = now_ms;
      beats_since_ = 0;
    } else {
      ++beats_since_;
    }
    over_ = count_ >= kCountMin && now_ms - last_ms_ >= std::max(kCalmMsMin, kCalmPauses * pause_ms_max_);
  }

  // Whether the delays had ended as of the last heartbeat.
  bool AreOver() const { return over_; }

 private:
  // Fewer delays show no pattern, and barely affect the window.
  static constexpr uint64_t kCountMin = 3;
  static constexpr double kCalmPauses = 2;
  static constexpr double kCalmMsMin = 10'000;

  uint32_t window_size_;
  uint64_t count_ = 0;
  uint64_t beats_since_ = 0;
  double last_ms_ = 0;
  double pause_ms_max_ = 0;
  bool over_ = false;
};

}  // namespace skein::core
