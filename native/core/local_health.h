// Extends this node's failure detection timeouts while it shows signs of local trouble. The evidence
// accumulates and decays exponentially. This is a continuous form of Lifeguard's local health multiplier
// (Dadgar, Phillips, Currey, "Lifeguard: Local Health Awareness for More Accurate Failure Detection", 2018,
// section IV). The TypeScript equivalent is `src/transport/detectors/local-health.ts`.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

namespace skein::core {

class LocalHealth {
 public:
  // Records a local pause or late timer.
  void NoteLate(double late_ms, double now_ms) {
    const double strain = kLateWeight * std::min(late_ms, kLateMsMax) / kMemoryMs;
    Add(strain, strain, now_ms);
  }

  // Records a false positive for a peer that sent on time. It counts only if the previous one concerned
  // another peer, because repeats for one peer point to that link.
  void NoteDelayed(uint64_t uid, double now_ms) {
    if (last_delayed_ != 0 && last_delayed_ != uid) Add(kDelayedWeight, 0, now_ms);
    last_delayed_ = uid;
  }

  // Returns the multiplier for the acceptable pause, from 1 to 1 + kStrainMax. For a link whose delays have
  // ended (`has_calmed`), only local pauses count.
  double Multiplier(double now_ms, bool has_calmed = false) const {
    return 1 + std::min(Decayed(has_calmed ? own_strain_ : strain_, now_ms), kStrainMax);
  }

 private:
  static constexpr double kMemoryMs = 30'000;
  // A process that is paused half of the time converges to kStrainMax.
  static constexpr double kLateWeight = 4;
  // Caps the weight of one long pause, which predicts less trouble than many short ones.
  static constexpr double kLateMsMax = 2000;
  static constexpr double kDelayedWeight = 0.5;
  static constexpr double kStrainMax = 2;

  double Decayed(double strain, double now_ms) const {
    return strain == 0 ? 0 : strain * std::exp(-std::max(0.0, now_ms - at_ms_) / kMemoryMs);
  }
  void Add(double strain, double own, double now_ms) {
    strain_ = std::min(Decayed(strain_, now_ms) + strain, 2 * kStrainMax);
    own_strain_ = std::min(Decayed(own_strain_, now_ms) + own, 2 * kStrainMax);
    at_ms_ = now_ms;
  }

  double strain_ = 0;
  double own_strain_ = 0;  // the part of `strain_` caused by local pauses
  double at_ms_ = 0;
  uint64_t last_delayed_ = 0;
};

}  // namespace skein::core
