// The pings of a lease holder, and the echoes of its witnesses (W2 in docs/internals/rules.md). The control plane only
// keeps their times, and decides nothing. `src/transport/control/pings.ts` is the TypeScript equivalent.
#include <algorithm>
#include <limits>
#include <utility>

#include "control_plane.h"
#include "limits.h"

namespace skein::core {

void ControlPlane::PlanPings(const PingPlan& plan, uint64_t now_us) {
  FreeRetired();
  pings_ = plan;
  if (plan.witnesses.empty() || closing_) return deadlines_.Clear({DeadlineKind::kPing, 0});
  deadlines_.Set({DeadlineKind::kPing, 0}, now_us + uint64_t{plan.delay_ms} * 1000);
}

void ControlPlane::Ping(uint64_t now_us) {
  if (closing_) return;
  for (const Uid uid : pings_.witnesses) {
    const Pair* pair = FindPair(uid);
    Connection* link = pair == nullptr ? nullptr : LinkOf(*pair);
    // A holder that cannot receive stops pinging, so that its witnesses find it silent.
    if (link == nullptr || link->pinged_us != 0) continue;
    link->pinged_us = now_us;
    WriteFrame(*link, EncodeHead(FrameKind::kPing, 0, 0, {}), {});
  }
  const uint32_t interval_ms = std::max(pings_.interval_ms, limits::kBeatIntervalMinMs);
  deadlines_.Set({DeadlineKind::kPing, 0}, now_us + uint64_t{interval_ms} * 1000);
}

void ControlPlane::OnPing(Connection& connection, uint64_t now_us) {
  Pair* pair = PairLinkedBy(connection);
  // A peer that pings without reading must not fill the outbox.
  if (pair == nullptr || connection.pong_end > effects_->WrittenBytes(connection.id)) return;
  pair->answered_us = now_us;
  WriteFrame(connection, EncodeHead(FrameKind::kPong, 0, 0, {}), {});
  connection.pong_end = connection.queued_end;
}

void ControlPlane::OnPong(Connection& connection, uint64_t now_us) {
  Pair* pair = PairLinkedBy(connection);
  const uint64_t sent_us = std::exchange(connection.pinged_us, 0);
  if (pair == nullptr || sent_us == 0) return;
  // Safety: a run begins at an arrival. The ping may have been under way during a silence that the witness reported.
  if (pair->echoed_us == 0 || now_us >= pair->echoed_us + uint64_t{pings_.echo_ms} * 1000) pair->run_since_us = now_us;
  pair->echoed_us = sent_us;
}

std::vector<EchoAges> ControlPlane::Echoes(const std::vector<Uid>& uids, uint64_t now_us) {
  const auto age_ms = [now_us](uint64_t at_us) {
    return at_us == 0 ? std::numeric_limits<double>::infinity() : static_cast<double>(now_us - at_us) / 1000;
  };
  static const Pair kUnknown{};
  std::vector<EchoAges> ages;
  for (const Uid uid : uids) {
    const Pair* known = FindPair(uid);
    const Pair& pair = known == nullptr ? kUnknown : *known;
    const uint64_t answered_us = std::max(pair.answered_us, forgotten_answer_us_);
    ages.push_back({age_ms(pair.echoed_us), age_ms(pair.run_since_us), age_ms(answered_us)});
  }
  return ages;
}

}  // namespace skein::core
