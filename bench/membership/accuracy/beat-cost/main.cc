// Measures the observer's cost per heartbeat, from the received bytes to the next deadline. Prints one JSON
// line for each number of peers.
#include <algorithm>
#include <chrono>
#include <cstdio>

#include "allocations.h"
#include "beating.h"

namespace {

constexpr uint32_t kBeats = 1'000'000;
constexpr int kRounds = 5;

void Measure(uint32_t peers) {
  using Clock = std::chrono::steady_clock;
  skein::test::Beating beating(peers);
  const uint32_t rounds = kBeats / peers;
  for (uint32_t round = 0; round < std::min(rounds, 1000u); ++round) beating.Round();
  const uint64_t before = skein::test::Allocations();
  // Keep the fastest round: other load on the machine can only add time.
  double best_ns = 1e18;
  for (int turn = 0; turn < kRounds; ++turn) {
    const Clock::time_point start = Clock::now();
    for (uint32_t round = 0; round < rounds; ++round) beating.Round();
    const std::chrono::duration<double, std::nano> took = Clock::now() - start;
    best_ns = std::min(best_ns, took.count() / rounds / peers);
  }
  const uint64_t allocations = skein::test::Allocations() - before;
  std::printf("{\"peers\":%u,\"nanosecondsPerBeat\":%.0f,\"allocations\":%llu}\n", peers, best_ns,
              static_cast<unsigned long long>(allocations));
}

}  // namespace

int main() {
  for (const uint32_t peers : {10u, 100u, 1000u}) Measure(peers);
}
