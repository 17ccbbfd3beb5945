// Phi accrual failure detector (Hayashibara et al.) in the form that Akka made common: arrivals taken as
// normal, the normal tail by its logistic approximation, mean shifted by an acceptable pause, deviation
// floored. On TCP, where a lost segment is a silence and then a burst, the beats of the burst count with the rhythm at
// which they were sent. Pure: time is an argument, in milliseconds on a monotonic clock of the caller's. The
// TypeScript twin is `src/detectors/phi-sent.ts`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "hold_ups.h"

namespace skein::core {

struct PhiOptions {
  double threshold = 8;
  double interval_ms = 1000;          // expected; only the two bootstrap samples depend on it
  double acceptable_pause_ms = 2000;  // added to the mean
  double min_std_deviation_ms = 20;
  uint32_t window_size = 200;
  bool send_times = true;  // false: a burst counts as it arrives
};

// The last inter-arrival times. O(1) a sample: running sums, rebuilt once a revolution so that rounding
// cannot pile up.
class ArrivalWindow {
 public:
  explicit ArrivalWindow(uint32_t size);

  void Add(double interval_ms);
  size_t Count() const { return count_; }
  double Mean() const { return sum_ / static_cast<double>(count_); }
  // Of the whole population; never NaN, whatever rounding does to the sums.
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

  // A beat arrived that was sent at `sent_ms` on the sender's monotonic clock. With `learn` false the interval that it
  // ends is not learnt: it was an outage or a change of sockets, not the rhythm of the link.
  void Heartbeat(double now_ms, double sent_ms, bool learn = true);

  // Other options from here on; the silence so far goes on.
  void Reconfigure(const PhiOptions& options);

  // Suspicion level, 0 before the first beat; finite for any finite silence. `patience` stretches the acceptable pause.
  double Phi(double now_ms, double patience = 1) const;

  // Silence after which Phi reaches the threshold.
  double SuspectAfterMs(double patience = 1) const;

  // Time between the sending of the last beat and of the one before.
  double SentGapMs() const { return sent_gap_ms_; }
  // Beats were held up again and again, and that has ended.
  bool HasCalmed() const { return hold_ups_.AreOver(); }
  // Of all samples.
  double MeanMs() const { return window_.Mean(); }
  double DeviationMs() const { return window_.Deviation(); }

  double SilentMs(double now_ms) const { return started_ ? now_ms - last_ms_ : 0; }

 private:
  double ShiftedMean(double patience) const {
    return Counted().Mean() + options_.acceptable_pause_ms * patience;
  }
  const ArrivalWindow& Counted() const { return hold_ups_.AreOver() ? timely_ : window_; }
  void Seed();
  double SampleMsMax() const;
  double FlooredDeviation() const;

  PhiOptions options_;
  ArrivalWindow window_;
  ArrivalWindow timely_;  // without those that were held up: what counts once that is over
  HoldUps hold_ups_;
  double y_at_threshold_;
  double last_ms_ = 0;
  double last_sent_ms_ = 0;
  double sent_gap_ms_ = 0;
  bool started_ = false;
};

}  // namespace skein::core
