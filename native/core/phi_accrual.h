// The phi accrual failure detector (Hayashibara et al.), in Akka's variant: a logistic approximation of the
// normal distribution, an acceptable pause added to the mean, and a minimum deviation.
//
// On TCP, packet loss causes a silence and then a burst. The burst is sampled by its send times. The caller
// passes monotonic milliseconds. The TypeScript equivalent is `src/transport/detectors/phi-sent.ts`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "recurring_delays.h"

namespace skein::core {

struct PhiOptions {
  double threshold = 8;
  double interval_ms = 1000;          // the expected heartbeat interval
  double acceptable_pause_ms = 2000;  // added to the mean
  double min_std_deviation_ms = 20;
  uint32_t window_size = 200;
  bool send_times = true;  // false: sample a burst by its arrival times
};

// A sliding window of inter-arrival times. Running sums make Add O(1). They are recomputed on each
// wraparound, so that rounding errors do not accumulate.
class ArrivalWindow {
 public:
  explicit ArrivalWindow(uint32_t size);

  void Add(double interval_ms);
  double Mean() const { return sum_ / static_cast<double>(count_); }
  // The population standard deviation. Never NaN.
  double Deviation() const;

 private:
  void RebuildSums();

  std::vector<double> samples_;
  size_t count_ = 0;
  size_t next_ = 0;
  double sum_ = 0;
  double square_sum_ = 0;
};

class PhiAccrual {
 public:
  explicit PhiAccrual(const PhiOptions& options);

  // Records a heartbeat. `sent_ms` is on the sender's clock. Pass `learn` = false after an outage or a
  // reconnect, so that the gap is not sampled.
  void Heartbeat(double now_ms, double sent_ms, bool learn = true);

  // Applies new options and discards the samples. The current silence still counts.
  void Reconfigure(const PhiOptions& options);

  // The suspicion level: 0 before the first heartbeat, and always finite. `multiplier` scales the
  // acceptable pause.
  double Phi(double now_ms, double multiplier = 1) const;

  // Silence after which Phi reaches the threshold.
  double SuspectAfterMs(double multiplier = 1) const;

  // The gap between the send times of the last two heartbeats.
  double SentGapMs() const { return sent_gap_ms_; }
  // Whether a series of delayed heartbeats has ended.
  bool HasCalmed() const { return delays_.AreOver(); }
  // These two include delayed samples.
  double MeanMs() const { return window_.Mean(); }
  double DeviationMs() const { return window_.Deviation(); }

  double SilentMs(double now_ms) const { return started_ ? now_ms - last_ms_ : 0; }

 private:
  double ShiftedMean(double multiplier) const {
    return Counted().Mean() + options_.acceptable_pause_ms * multiplier;
  }
  const ArrivalWindow& Counted() const { return delays_.AreOver() ? timely_ : window_; }
  void Seed();
  double SampleMsMax() const;
  double FlooredDeviation() const;

  PhiOptions options_;
  ArrivalWindow window_;
  ArrivalWindow timely_;  // excludes delayed samples; used once the delays have ended
  RecurringDelays delays_;
  double y_at_threshold_;
  double last_ms_ = 0;
  double last_sent_ms_ = 0;
  double sent_gap_ms_ = 0;
  bool started_ = false;
};

}  // namespace skein::core
