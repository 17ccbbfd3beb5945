// Closes connections and links. Established sockets are half-closed and drained, because the peer would
// mistake a reset for a crash.
#include "control_plane.h"
#include "limits.h"

namespace skein::core {

// Sends FIN after the queued data, and reads until the peer's FIN or kDrainTimeoutMs.
void ControlPlane::CloseConnection(Connection& connection, Draining draining, uint64_t now_us) {
  if (connection.phase == Phase::kClosing) return;
  connection.phase = Phase::kClosing;
  // On a lane, the bytes after `ready` are data frames, which this layer cannot parse.
  connection.draining = connection.lane == Lane::kControl ? draining : Draining::kUnreadable;
  connection.beat_interval_ms = 0;
  deadlines_.Clear({DeadlineKind::kBeat, connection.id});
  effects_->Shutdown(connection.id);
  const uint64_t drain_us = uint64_t{limits::kDrainTimeoutMs} * 1000;
  deadlines_.Set({DeadlineKind::kConnection, connection.id}, now_us + drain_us);
}

// Closes the socket. The object is freed at the next input, because callers may still reference it.
void ControlPlane::DestroyConnection(Connection& connection) {
  const ConnectionId id = connection.id;
  deadlines_.Clear({DeadlineKind::kConnection, id});
  deadlines_.Clear({DeadlineKind::kBeat, id});
  if (connection.counts_as_pending) --pending_accepts_;
  effects_->Destroy(id);
  destroyed_.push_back(connections_.Take(id));
}

void ControlPlane::SendGoodbye(Connection& connection, GoodbyeReason reason) {
  WriteStruct(connection, FrameKind::kGoodbye, 0, 0, GoodbyeBody{reason});
}

bool ControlPlane::DeliversMessages(ConnectionId id) {
  const Connection* connection = FindConnection(id);
  if (connection == nullptr) return false;
  const Phase phase = connection->phase;
  return phase == Phase::kComplete || (phase == Phase::kClosing && connection->draining == Draining::kDeliver);
}

Pair* ControlPlane::PairLinkedBy(const Connection& connection) {
  Pair* pair = FindPair(connection.peer.uid);
  return pair != nullptr && pair->link == connection.id ? pair : nullptr;
}

void ControlPlane::LoseLink(Connection& connection, LinkDownReason reason, DialTime dial, uint64_t now_us) {
  Pair* pair = PairLinkedBy(connection);
  if (pair == nullptr) return;
  pair->link = 0;
  pair->last_use = ++use_counter_;
  pair->redial = false;
  pair->unwanted = false;
  const auto advertised = linked_at_.find(pair->peer.address);
  // A newer incarnation may have taken over the address.
  if (advertised != linked_at_.end() && advertised->second == pair->uid) linked_at_.erase(advertised);
  counters_->Add(Counter::kLinksDown);
  Event event{.type = EventType::kLinkDown, .reason = static_cast<uint8_t>(reason)};
  event.uid = pair->uid;
  event.session = connection.session;
  Emit(event);
  // Discard earlier refusals: `gone` requires two after this link loss.
  for (const uint64_t id : TargetsOf(*pair)) {
    Target* target = FindTarget(id);
    target->first_refused_us = 0;
    Reschedule(*target, dial, now_us);
  }
}

// Closes a link, dial or inbound handshake in response to the peer.
void ControlPlane::CloseForPeer(Connection& connection, LinkDownReason reason, DialTime dial,
                                uint64_t now_us) {
  const Uid uid = connection.peer.uid;
  const bool awaited_ready = connection.phase == Phase::kAwaitReady;
  const bool dialling = connection.dialled && connection.phase != Phase::kComplete;
  LoseLink(connection, reason, dial, now_us);
  CloseConnection(connection, Draining::kDrop, now_us);
  if (dialling) DialFailed(connection, GatedReason::kHandshake, now_us);
  if (awaited_ready) ReleaseHeldLink(uid, now_us);
}

void ControlPlane::BadInput(Connection& connection, BadInputReason reason, uint64_t now_us,
                            SecretMismatch secrets, const PeerIdentity* stranger) {
  // Ignore bad input on a connection that is closing and no longer delivers.
  const bool over = connection.phase == Phase::kClosing && connection.draining != Draining::kDeliver;
  connection.draining = Draining::kUnreadable;
  if (over) return;
  counters_->Add(reason);
  Event event{.type = EventType::kBadInput, .reason = static_cast<uint8_t>(reason)};
  event.connection = connection.id;
  event.text = connection.remote;
  event.secrets = secrets;
  event.peer = stranger;
  Emit(event);
  // A truncated frame suggests a crash, so redial immediately to find out. Other bad input would probably
  // recur, so back off.
  const bool torn = reason == BadInputReason::kTruncatedFrame;
  CloseForPeer(connection, LinkDownReason::kBadInput, torn ? DialTime::kNow : DialTime::kBackoff, now_us);
  connection.draining = Draining::kUnreadable;
}

bool ControlPlane::AwaitsReadyFrom(Uid uid) const {
  for (const auto& [id, connection] : connections_) {
    const bool successor = connection->phase == Phase::kAwaitReady && connection->lane == Lane::kControl;
    if (successor && connection->peer.uid == uid) return true;
  }
  return false;
}

// Closes a superseded link that was held open for a replacement whose handshake has failed.
void ControlPlane::ReleaseHeldLink(Uid uid, uint64_t now_us) {
  const Pair* pair = FindPair(uid);
  Connection* link = pair == nullptr ? nullptr : LinkOf(*pair);
  if (link == nullptr || !link->held || AwaitsReadyFrom(uid)) return;
  LoseLink(*link, LinkDownReason::kSuperseded, DialTime::kNow, now_us);
  DestroyConnection(*link);
}

// Completes a `disconnect` by closing the link, once neither end watches the other.
void ControlPlane::CloseIfUnwanted(Pair& pair, uint64_t now_us) {
  Connection* link = LinkOf(pair);
  if (link == nullptr || !pair.unwanted || pair.watched || link->beat_interval_ms != 0) return;
  SendGoodbye(*link, GoodbyeReason::kUnwanted);
  LoseLink(*link, LinkDownReason::kDisconnected, DialTime::kBackoff, now_us);
  CloseConnection(*link, Draining::kDrop, now_us);
}

void ControlPlane::OnEnd(ConnectionId id, EndKind kind, uint64_t now_us) {
  FreeRetired();
  Connection* connection = FindConnection(id);
  if (connection == nullptr) return;
  const Phase phase = connection->phase;
  // Both sides have ended, so the drain is complete.
  if (phase == Phase::kClosing) {
    DestroyConnection(*connection);
    return;
  }
  if (kind == EndKind::kEof && connection->reader.HasPartial()) {
    BadInput(*connection, BadInputReason::kTruncatedFrame, now_us);
    DestroyConnection(*connection);
    return;
  }
  if (kind == EndKind::kEof && phase == Phase::kComplete && connection->peer_superseded) {
    // Keep sending on this socket until its replacement completes.
    connection->held = true;
    const uint64_t drain_us = uint64_t{limits::kDrainTimeoutMs} * 1000;
    deadlines_.Set({DeadlineKind::kConnection, id}, now_us + drain_us);
    ReleaseHeldLink(connection->peer.uid, now_us);
    return;
  }
  LinkDownReason reason = LinkDownReason::kIoError;
  if (kind == EndKind::kEof) reason = LinkDownReason::kClosedByPeer;
  if (kind == EndKind::kReset) reason = LinkDownReason::kResetByPeer;
  if (connection->peer_superseded) reason = LinkDownReason::kSuperseded;
  CloseForPeer(*connection, reason, DialTime::kNow, now_us);
  DestroyConnection(*connection);
}

void ControlPlane::OnConnectionDeadline(Connection& connection, uint64_t now_us) {
  switch (connection.phase) {
    // The connect is still pending, so there is nothing to drain.
    case Phase::kConnecting:
      if (ExtendDial(connection, now_us)) return;
      DialFailed(connection, GatedReason::kTimeout, now_us);
      DestroyConnection(connection);
      return;
    // Send RST. A paused process never sends its FIN, so each dial would stay in the kernel for a minute.
    case Phase::kHelloSent:
      if (ExtendDial(connection, now_us)) return;
      DialFailed(connection, GatedReason::kTimeout, now_us);
      effects_->Reset(connection.id);
      DestroyConnection(connection);
      return;
    case Phase::kAwaitHello:
    case Phase::kAwaitReady:
      BadInput(connection, BadInputReason::kHandshakeTimeout, now_us);
      return;
    // The link was held for a replacement that never completed.
    case Phase::kComplete:
      LoseLink(connection, LinkDownReason::kSuperseded, DialTime::kNow, now_us);
      DestroyConnection(connection);
      return;
    case Phase::kClosing:
      DestroyConnection(connection);
      return;
  }
}

}  // namespace skein::core
