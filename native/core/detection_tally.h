// Quality-of-service statistics for one peer's detector (Chen, Toueg and Aguilera, 2002), in which a
// "mistake" is a false positive. Shadows give the same figures for alternative thresholds. The TypeScript
// equivalent is `src/transport/detectors/detection-tally.ts`.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace skein::core {

// The alternative thresholds, as multiples of the tolerated delay beyond the mean interval.
inline constexpr std::array<double, 8> kShadowFactors = {0.25, 0.5, 0.75, 1, 1.5, 2, 3, 4};

struct DetectionTally {
  struct Shadow {
    uint32_t mistakes = 0;
    double mistaken_ms = 0;
  };

  double since_ms = 0;
  uint32_t beats = 0;
  uint32_t mistakes = 0;
  double mistaken_ms = 0;
  std::array<Shadow, kShadowFactors.size()> shadows{};

  // Records a gap between heartbeats. `usual_ms` is the mean gap, and `tolerated_ms` the current timeout.
  void NoteSilence(double silent_ms, double usual_ms, double tolerated_ms) {
    ++beats;
    for (size_t at = 0; at < shadows.size(); ++at) {
      const double over_ms = silent_ms - (usual_ms + kShadowFactors[at] * (tolerated_ms - usual_ms));
      if (over_ms <= 0) return;
      ++shadows[at].mistakes;
      shadows[at].mistaken_ms += over_ms;
    }
  }

  void NoteMistake(double duration_ms) {
    ++mistakes;
    mistaken_ms += duration_ms;
  }
};

}  // namespace skein::core
