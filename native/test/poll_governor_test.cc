#include "../io/poll_governor.h"

#include "check.h"

namespace {

// The share of 10 s in which a thread polls, if each poll takes `poll_ns`, and as long passes between two.
double PolledShare(uint64_t poll_ns, bool saves_sleep) {
  skein::io::PollBudget budget;
  uint64_t polled_ns = 0;
  for (uint64_t now_ns = 1'000'000'000; now_ns < 11'000'000'000; now_ns += 2 * poll_ns) {
    if (!budget.Allows(now_ns)) continue;
    budget.Charge(poll_ns, saves_sleep);
    polled_ns += poll_ns;
  }
  return static_cast<double>(polled_ns) / 1e10;
}

}  // namespace

TEST("polling goes on while it saves CPU time, and otherwise takes about 1% of the time") {
  CHECK(PolledShare(20'000, true) == 0.5);
  CHECK(PolledShare(20'000, false) < 0.011);
  CHECK(PolledShare(1'000'000, true) < 0.011);
}

TEST("a frame is expected after six of the last eight waits were short") {
  skein::io::WaitHistory history;
  for (const bool was_short : {true, true, false, true, true, false, true}) history.Add(was_short);
  CHECK(!history.ExpectsFrame());
  history.Add(true);
  CHECK(history.ExpectsFrame());
  history.Add(false);
  CHECK(!history.ExpectsFrame());
}
