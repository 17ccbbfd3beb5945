// The detector, backoff, deadlines and pause measurement.
#include <algorithm>
#include <cmath>
#include <map>
#include <random>

#include "../core/backoff.h"
#include "../core/deadline_table.h"
#include "../core/detection_tally.h"
#include "../core/limits.h"
#include "../core/local_health.h"
#include "../core/pause_meter.h"
#include "../core/phi_accrual.h"
#include "check.h"

namespace skein::core {
namespace {

TEST("phi: starts at zero, rises with silence, and reaches the threshold at SuspectAfterMs") {
  PhiAccrual phi({.threshold = 8, .interval_ms = 1000, .acceptable_pause_ms = 2000});
  CHECK(phi.Phi(1e9) == 0);
  phi.Heartbeat(10'000, 0);
  double last = 0;
  for (double silence = 0; silence < 60'000; silence += 10) {
    const double now = phi.Phi(10'000 + silence);
    CHECK(std::isfinite(now) && now >= last);
    last = now;
  }
  const double crossing = phi.SuspectAfterMs();
  CHECK(std::abs(phi.Phi(10'000 + crossing) - 8) < 1e-6);
  CHECK(std::isfinite(phi.Phi(1e12)));
}

TEST("phi: old samples expire, and an unsampled interval changes only the last arrival") {
  PhiAccrual steady(
      {.interval_ms = 100, .acceptable_pause_ms = 0, .min_std_deviation_ms = 10, .window_size = 10});
  double now = 0;
  for (int beat = 0; beat < 1000; ++beat) steady.Heartbeat(now += 100, 0);
  const double before = steady.SuspectAfterMs();
  steady.Heartbeat(now += 60'000, 0, false);
  CHECK(steady.SuspectAfterMs() == before);
  CHECK(steady.SilentMs(now + 5) == 5);
  for (int beat = 0; beat < 20; ++beat) steady.Heartbeat(now += 300, 0);
  CHECK(steady.SuspectAfterMs() > before + 190);
}

TEST("backoff: doubles up to the cap, has a minimum, and can be reset") {
  Random random(42);
  Backoff backoff(100'000);
  uint64_t bound = 100'000;
  for (int draw = 0; draw < 12; ++draw) {
    const uint64_t delay = backoff.NextUs(10'000'000, &random);
    CHECK(delay >= limits::kBackoffFloorMs * 1000 && delay <= std::min<uint64_t>(bound, 10'000'000));
    bound *= 2;
  }
  CHECK(backoff.NextUs(50'000, &random) <= 50'000);
  backoff.Reset();
  CHECK(backoff.NextUs(10'000'000, &random) <= 100'000);
}

TEST("backoff: jitter covers the full range") {
  Random random(7);
  uint64_t low = UINT64_MAX;
  uint64_t high = 0;
  for (int draw = 0; draw < 1000; ++draw) {
    Backoff backoff(1'000'000);
    const uint64_t delay = backoff.NextUs(1'000'000, &random);
    low = std::min(low, delay);
    high = std::max(high, delay);
  }
  CHECK(low < 50'000 && high > 950'000);
}

TEST("deadline table: moves, clears, and fires equal times in key order") {
  DeadlineTable<int> table;
  CHECK(table.Next() == kNever && !table.PopDue(kNever - 1).has_value());
  table.Set(3, 50);
  table.Set(1, 50);
  table.Set(2, 10);
  table.Set(2, 60);
  table.Set(4, 5);
  table.Clear(4);
  CHECK(table.Next() == 50 && table.At(2) == 60 && table.At(4) == kNever);
  CHECK(!table.PopDue(49).has_value());
  CHECK(table.PopDue(60) == 1);
  CHECK(table.PopDue(60) == 3);
  CHECK(table.PopDue(60) == 2);
  CHECK(table.Next() == kNever);
}

TEST("deadline table: a postponed deadline fires at its latest time, in order") {
  DeadlineTable<int> table;
  for (uint64_t at = 10; at <= 100; at += 10) table.Set(1, at);
  table.Set(2, 40);
  table.Set(3, 100);
  CHECK(table.Next() == 40 && table.At(1) == 100);
  table.Set(2, 120);
  table.Set(2, 30);
  CHECK(table.Next() == 30 && table.PopDue(99) == 2 && !table.PopDue(99).has_value());
  table.Set(4, 50);
  table.Set(4, 200);
  table.Clear(4);
  CHECK(table.PopDue(100) == 1 && table.PopDue(100) == 3 && table.Next() == kNever);
}

TEST("deadline table: agrees with a plain map under random changes") {
  DeadlineTable<uint64_t> table;
  std::map<uint64_t, uint64_t> plain;
  std::mt19937_64 random(1);
  for (int step = 0; step < 50'000; ++step) {
    const uint64_t key = random() % 12, at = random() % 40, choice = random() % 16;
    if (choice < 10) {
      table.Set(key, plain[key] = at);
    } else if (choice < 15) {
      table.Clear(key);
      plain.erase(key);
    } else {
      const auto first = std::ranges::min_element(plain, {}, [](const auto& entry) { return entry.second; });
      const uint64_t next = first == plain.end() ? kNever : first->second;
      CHECK(table.Next() == next);
      CHECK(table.PopDue(at) == (next <= at ? std::optional(first->first) : std::nullopt));
      if (next <= at) plain.erase(first);
    }
    CHECK(table.At(key) == (plain.contains(key) ? plain[key] : kNever));
  }
}

TEST("phi: a burst after packet loss is sampled by its send times") {
  const PhiOptions options{
      .interval_ms = 100, .acceptable_pause_ms = 1000, .min_std_deviation_ms = 1, .window_size = 100};
  PhiOptions by_arrival = options;
  by_arrival.send_times = false;
  PhiAccrual sent(options);
  PhiAccrual arrived(by_arrival);
  double now = 0;
  for (int burst = 0; burst < 50; ++burst) {
    now += 500;
    for (int beat = 4; beat >= 0; --beat) {
      sent.Heartbeat(now, now - beat * 100);
      arrived.Heartbeat(now, now - beat * 100);
    }
  }
  CHECK(std::abs(arrived.MeanMs() - 100) < 1);
  CHECK(std::abs(sent.MeanMs() - 180) < 1);
  CHECK(sent.DeviationMs() < arrived.DeviationMs());
  // False send times cannot raise a sample above the requested interval.
  for (int beat = 0; beat < 100; ++beat) sent.Heartbeat(now += 100, 1e12 * beat);
  CHECK(std::abs(sent.MeanMs() - 100) < 1);
}

TEST("local health: strain accumulates and decays, and the multiplier never exceeds three") {
  LocalHealth health;
  CHECK(health.Multiplier(0) == 1);
  health.NoteLate(30'000, 1000);
  const double strained = health.Multiplier(1000);
  CHECK(strained > 1.2 && strained < 1.3);
  CHECK(health.Multiplier(31'000) < strained && health.Multiplier(31'000) > 1);
  for (int second = 0; second < 600; ++second) health.NoteLate(500, 1000.0 * second);
  CHECK(health.Multiplier(600'000) > 2.8 && health.Multiplier(600'000) <= 3);
  CHECK(health.Multiplier(1e9) < 1.000001);
}

TEST("local health: delays count only if they affect different peers") {
  LocalHealth health;
  for (int time = 0; time < 10; ++time) health.NoteDelayed(7, time);
  CHECK(health.Multiplier(10) == 1);
  health.NoteDelayed(8, 10);
  CHECK(health.Multiplier(10) == 1.5);
}

TEST("statistics: each shadow threshold counts its own false positives") {
  DetectionTally tally;
  tally.NoteSilence(1000, 1000, 3000);
  tally.NoteSilence(2600, 1000, 3000);
  CHECK(tally.beats == 2 && tally.shadows[0].mistakes == 1 && tally.shadows[2].mistakes == 1);
  CHECK(tally.shadows[3].mistakes == 0 && tally.shadows[0].mistaken_ms == 1100);
}

TEST("pause meter: measures lag from the planned wake-up, and reports only long gaps") {
  PauseMeter meter;
  CHECK(!meter.Tick(1'000'000).Any());
  CHECK(!meter.Tick(1'100'000).Any());
  CHECK(!meter.Tick(1'209'999).Any());
  const LocalPause late = meter.Tick(1'209'999 + 110'000);
  CHECK(late.late_us == 10'000 && late.gap_us == 0);
  meter.Plan(1'400'000);
  const LocalPause pause = meter.Tick(2'000'000);
  CHECK(pause.late_us == 600'000 && pause.gap_us == 680'001);
  meter.Plan(9'000'000);
  CHECK(meter.Tick(2'200'000).late_us == 100'000);
}

TEST("pause meter: without a deadline, sleeps longer and still reports a pause") {
  PauseMeter meter;
  meter.Tick(1'000'000);
  CHECK(meter.Plan(UINT64_MAX) == 1'500'000);
  CHECK(!meter.Tick(1'501'000).Any());
  meter.Plan(UINT64_MAX);
  const LocalPause pause = meter.Tick(2'501'000);
  CHECK(pause.late_us == 500'000 && pause.gap_us == 1'000'000);
}

}  // namespace
}  // namespace skein::core
