// The steady-state cost of a heartbeat.
#include "allocations.h"
#include "beating.h"
#include "check.h"

namespace skein::test {
namespace {

TEST("a heartbeat from a watched peer allocates nothing") {
  constexpr uint32_t kPeers = 20;
  Beating beating(kPeers);
  // The window of the detector fills up first.
  for (int round = 0; round < 300; ++round) beating.Round();
  const uint64_t before = Allocations();
  for (int round = 0; round < 100; ++round) beating.Round();
  CHECK(Allocations() == before);
  CHECK(beating.Observer().counters.Get(core::Counter::kBeatsIn) == 400 * kPeers);
  CHECK(beating.Observer().Count(core::EventType::kSuspicion) == 0);
}

}  // namespace
}  // namespace skein::test
