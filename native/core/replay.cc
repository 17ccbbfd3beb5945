// Replays a heartbeat trace through a detector.

#include "replay.h"

#include <algorithm>
#include <limits>

namespace skein::core {

void Replay(PhiAccrual& detector, std::span<const double> arrived_ms, std::span<const double> sent_ms,
            std::span<double> fresh_until_ms) {
  const size_t count = std::min({arrived_ms.size(), sent_ms.size(), fresh_until_ms.size()});
  double fresh_until = std::numeric_limits<double>::infinity();
  for (size_t beat = 0; beat < count; ++beat) {
    const double now_ms = arrived_ms[beat];
    detector.Heartbeat(now_ms, sent_ms[beat], now_ms < fresh_until);
    fresh_until = now_ms + detector.SuspectAfterMs();
    fresh_until_ms[beat] = fresh_until;
  }
}

}  // namespace skein::core
