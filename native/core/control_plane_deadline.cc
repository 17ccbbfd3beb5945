// Dispatches the deadlines that are due: heartbeats, silence checks, dials and connection timeouts.
#include "control_plane.h"
#include "limits.h"

namespace skein::core {

void ControlPlane::OnDeadline(uint64_t now_us) {
  FreeRetired();
  // This terminates, because no handler sets a deadline that is already due.
  for (std::optional<DeadlineKey> key; (key = deadlines_.PopDue(now_us)).has_value();) Fire(*key, now_us);
}

void ControlPlane::Fire(const DeadlineKey& key, uint64_t now_us) {
  // Postpone handshake timeouts while the local TLS pool is backlogged. The peer is not at fault, and a retry
  // would add to the backlog.
  const Connection* timed = key.kind == DeadlineKind::kConnection ? FindConnection(key.id) : nullptr;
  const bool in_handshake =
      timed != nullptr && timed->phase != Phase::kComplete && timed->phase != Phase::kClosing;
  if ((in_handshake || key.kind == DeadlineKind::kWatchStart) && effects_->HandshakesAreBehind(now_us)) {
    return deadlines_.Set(key, now_us + uint64_t{limits::kTickMs} * 1000);
  }
  switch (key.kind) {
    case DeadlineKind::kConnection:
      if (Connection* connection = FindConnection(key.id)) OnConnectionDeadline(*connection, now_us);
      return;
    case DeadlineKind::kDial:
      if (Target* target = FindTarget(key.id)) StartDial(*target, now_us);
      return;
    case DeadlineKind::kBeat:
      if (Connection* connection = FindConnection(key.id)) Beat(*connection, now_us);
      return;
    case DeadlineKind::kPing:
      return Ping(now_us);
    case DeadlineKind::kSilence:
      if (Pair* pair = FindPair(key.id)) CheckSilence(*pair, now_us);
      return;
    case DeadlineKind::kWatchStart:
      if (IsDialQueued(key.id)) return deadlines_.Set(key, now_us + uint64_t{limits::kTickMs} * 1000);
      // The grace period ended without a link, so start counting the peer's silence.
      if (Pair* pair = FindPair(key.id); pair != nullptr && pair->watched) StartDetector(*pair, now_us);
      return;
  }
}

}  // namespace skein::core
