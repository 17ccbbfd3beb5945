// With y = (elapsed - mean) / deviation and s = y (1.5976 + 0.070566 y^2) the tail is e^-s / (1 + e^-s), so
// phi is log10(1 + e^s). Computed as (max(s, 0) + log1p(e^-|s|)) / ln 10 it neither overflows nor loses the
// far tail.
#include "phi_accrual.h"

#include <algorithm>
#include <cmath>
#include <numbers>

namespace skein::core {
namespace {

constexpr double kLinear = 1.5976;
constexpr double kCubic = 0.070566;
constexpr int kNewtonStepsMax = 64;
// A heartbeat counts as delayed if its gap exceeds this many intervals.
constexpr double kDelayedIntervals = 1.5;
// Each sample is capped (see SampleMsMax). Otherwise one outage would widen the deviation enough for a
// longer one to be sampled, and so on, until crashes went undetected.
constexpr double kSampleIntervalsMax = 3;

double PhiOf(double y) {
  const double s = y * (kLinear + kCubic * y * y);
  return (std::max(s, 0.0) + std::log1p(std::exp(-std::abs(s)))) / std::numbers::ln10;
}

// The y at which phi is reached, by Newton's method on a strictly rising cubic.
double InverseOf(double phi) {
  const double s = phi * std::numbers::ln10 + std::log1p(-std::pow(10, -phi));
  double y = s / kLinear;
  for (int step = 0; step < kNewtonStepsMax; ++step) {
    const double error = y * (kLinear + kCubic * y * y) - s;
    const double next = y - error / (kLinear + 3 * kCubic * y * y);
    if (std::abs(next - y) <= 1e-12 * std::max(1.0, std::abs(y))) return next;
    y = next;
  }
  return y;
}

}  // namespace

ArrivalWindow::ArrivalWindow(uint32_t size) : samples_(std::max<uint32_t>(size, 2)) {}

void ArrivalWindow::Add(double interval_ms) {
  if (count_ == samples_.size()) {
    const double oldest = samples_[next_];
    sum_ -= oldest;
    square_sum_ -= oldest * oldest;
  } else {
    ++count_;
  }
  samples_[next_] = interval_ms;
  sum_ += interval_ms;
  square_sum_ += interval_ms * interval_ms;
  next_ = (next_ + 1) % samples_.size();
  if (next_ == 0) RebuildSums();
}

void ArrivalWindow::RebuildSums() {
  sum_ = 0;
  square_sum_ = 0;
  for (size_t index = 0; index < count_; ++index) {
    sum_ += samples_[index];
    square_sum_ += samples_[index] * samples_[index];
  }
}

double ArrivalWindow::Deviation() const {
  const double mean = Mean();
  return std::sqrt(std::max(0.0, square_sum_ / static_cast<double>(count_) - mean * mean));
}

PhiAccrual::PhiAccrual(const PhiOptions& options)
    : options_(options),
      window_(options.window_size),
      timely_(options.window_size),
      delays_(options.window_size),
      y_at_threshold_(InverseOf(options.threshold)) {
  Seed();
}

void PhiAccrual::Seed() {
  const double spread_ms = options_.interval_ms / 4;
  window_.Add(options_.interval_ms - spread_ms);
  window_.Add(options_.interval_ms + spread_ms);
  timely_ = window_;
}

void PhiAccrual::Reconfigure(const PhiOptions& options) {
  options_ = options;
  window_ = ArrivalWindow(options.window_size);
  delays_ = RecurringDelays(options.window_size);
  y_at_threshold_ = InverseOf(options.threshold);
  Seed();
}

void PhiAccrual::Heartbeat(double now_ms, double sent_ms, bool learn) {
  sent_gap_ms_ = started_ ? sent_ms - last_sent_ms_ : 0;
  const bool delayed = now_ms - last_ms_ > kDelayedIntervals * options_.interval_ms;
  if (started_) delays_.Note(now_ms, delayed);
  if (learn && started_) {
    // An early arrival is part of a burst, so use the gap between the send times. Cap it at the requested
    // interval, because the sender's clock is untrusted.
    const double rhythm_ms = options_.send_times ? std::min(sent_gap_ms_, options_.interval_ms) : 0;
    const double sample_ms = std::max(std::min(now_ms - last_ms_, SampleMsMax()), rhythm_ms);
    window_.Add(sample_ms);
    if (!delayed) timely_.Add(sample_ms);
  }
  last_ms_ = now_ms;
  last_sent_ms_ = sent_ms;
  started_ = true;
}

double PhiAccrual::SampleMsMax() const {
  return std::max(options_.interval_ms + options_.acceptable_pause_ms,
                  kSampleIntervalsMax * options_.interval_ms);
}

double PhiAccrual::FlooredDeviation() const {
  return std::max(Counted().Deviation(), options_.min_std_deviation_ms);
}

double PhiAccrual::Phi(double now_ms, double multiplier) const {
  return started_ ? PhiOf((now_ms - last_ms_ - ShiftedMean(multiplier)) / FlooredDeviation()) : 0;
}

double PhiAccrual::SuspectAfterMs(double multiplier) const {
  return std::max(0.0, ShiftedMean(multiplier) + y_at_threshold_ * FlooredDeviation());
}

}  // namespace skein::core
