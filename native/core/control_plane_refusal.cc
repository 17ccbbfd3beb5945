// Sends and handles handshake refusals and quarantine notices.
#include <algorithm>

#include "control_plane.h"
#include "limits.h"

namespace skein::core {
namespace {

// Maps a refusal to its bad-input reason, or to nullopt if the peer did nothing wrong.
std::optional<BadInputReason> BadInputOf(RefusalReason reason) {
  switch (reason) {
    case RefusalReason::kMalformed:
      return BadInputReason::kBadHello;
    case RefusalReason::kVersionUnsupported:
      return BadInputReason::kVersionUnsupported;
    case RefusalReason::kClusterMismatch:
      return BadInputReason::kClusterMismatch;
    case RefusalReason::kSameUid:
      return BadInputReason::kSameUid;
    case RefusalReason::kQuarantined:
      return BadInputReason::kQuarantined;
    case RefusalReason::kUnauthenticated:
      return BadInputReason::kUnauthenticated;
    case RefusalReason::kNone:
    case RefusalReason::kSuperseded:
    case RefusalReason::kBusy:
    case RefusalReason::kShuttingDown:
      return std::nullopt;
  }
  return std::nullopt;
}

RefusalReason KnownRefusalReason(RefusalReason code) {
  const bool known = code >= RefusalReason::kClusterMismatch && code <= RefusalReason::kUnauthenticated;
  return known ? code : RefusalReason::kBusy;
}

QuarantineReason KnownQuarantineReason(uint16_t code) {
  const bool known = code >= static_cast<uint16_t>(QuarantineReason::kRemovedAfterDown) &&
                     code <= static_cast<uint16_t>(QuarantineReason::kOperator);
  return known ? static_cast<QuarantineReason>(code) : QuarantineReason::kOperator;
}

}  // namespace

RefusalBody ControlPlane::RefusalOf(RefusalReason reason) const {
  RefusalBody body{};
  body.uid = options_.uid;
  body.reason = reason;
  body.version_min = limits::kProtocolVersionMin;
  body.version_max = limits::kProtocolVersionMax;
  return body;
}

void ControlPlane::WriteRefusal(Connection& connection, const RefusalBody& body, Bytes proofs) {
  std::vector<uint8_t> bytes(sizeof(body));
  Store(bytes.data(), body);
  bytes.insert(bytes.end(), proofs.begin(), proofs.end());
  counters_->Add(Counter::kRefusedOut);
  WriteFrame(connection, EncodeHead(FrameKind::kRefusal, 0, 0, bytes), bytes);
}

void ControlPlane::Refuse(Connection& connection, RefusalReason reason, uint64_t now_us) {
  WriteRefusal(connection, RefusalOf(reason), {});
  const std::optional<BadInputReason> bad = BadInputOf(reason);
  if (bad.has_value()) return BadInput(connection, *bad, now_us);
  CloseConnection(connection, Draining::kDrop, now_us);
}

void ControlPlane::RefuseHello(Connection& connection, RefusalReason reason, Hello&& hello, Bytes hello_body,
                               uint64_t now_us) {
  RefusalBody body = RefusalOf(reason);
  if (reason == RefusalReason::kQuarantined) body.detail = static_cast<uint16_t>(quarantined_[hello.uid]);
  if (reason == RefusalReason::kSuperseded) {
    const Pair* pair = FindPair(hello.uid);
    const Connection* link = LinkOf(*pair);
    // Report the highest dial number, so that the dialler's next attempt outranks the link.
    body.dial = std::max(pair->dial_highest, link->rank.dial);
  }
  const bool can_prove = WantsProofs() && hello.nonce.has_value();
  const std::vector<uint8_t> proofs =
      can_prove ? RefusalProofs(hello_body, body) : std::vector<uint8_t>();
  WriteRefusal(connection, body, proofs);
  const std::optional<BadInputReason> bad = BadInputOf(reason);
  if (!bad.has_value()) return CloseConnection(connection, Draining::kDrop, now_us);
  // Distinguish a missing secret from a certificate mismatch.
  const bool lacks_secret = bad == BadInputReason::kUnauthenticated && RequiresProofs() && !can_prove;
  if (!lacks_secret) return BadInput(connection, *bad, now_us);
  const PeerIdentity stranger = IdentityOf(std::move(hello));
  BadInput(connection, *bad, now_us, SecretMismatch::kOnlyHere, &stranger);
}

void ControlPlane::OnRejected(ConnectionId id, BadInputReason reason, uint64_t now_us) {
  FreeRetired();
  Connection* connection = FindConnection(id);
  if (connection == nullptr) return;
  // No hello has arrived, but a refusal still tells the peer why it was rejected.
  if (connection->phase == Phase::kAwaitHello && reason == BadInputReason::kUnauthenticated) {
    return Refuse(*connection, RefusalReason::kUnauthenticated, now_us);
  }
  BadInput(*connection, reason, now_us);
}

void ControlPlane::OnRefusal(Connection& connection, const FrameView& frame, uint64_t now_us) {
  RefusalBody body;
  if (!frame.Read(&body)) return BadInput(connection, BadInputReason::kFrameTooShort, now_us);
  counters_->Add(Counter::kRefusedIn);
  CloseConnection(connection, Draining::kDrop, now_us);
  if (connection.lane != Lane::kControl) return OnLaneRefusal(connection, body, frame.Body());
  Target* target = FindTarget(connection.target_id);
  if (target == nullptr || target->dial != connection.id) return;
  target->dial = 0;
  const RefusalReason reason = KnownRefusalReason(body.reason);
  const bool proven = IsProven(connection, frame.Body());
  if (reason != RefusalReason::kSuperseded) {
    Event event{.type = EventType::kRefused, .reason = static_cast<uint8_t>(reason), .on = !proven};
    event.uid = body.uid;
    event.address = &target->address;
    Emit(event);
  }
  if (!proven) return OnUnprovenRefusal(connection, *target, body, reason, now_us);
  // A refusal also shows which incarnation is at the address.
  if (body.uid != 0) OnAnswer(*target, body.uid, now_us);
  ActOnRefusal(*target, connection.expected, body, reason, now_us);
}

// Retries after an unauthenticated refusal, and infers nothing about who is at the address. The refusal may
// be forged, or come from a version that sends no proofs.
void ControlPlane::OnUnprovenRefusal(Connection& connection, Target& target, const RefusalBody& body,
                                     RefusalReason reason, uint64_t now_us) {
  if (reason == RefusalReason::kSuperseded) {
    const uint64_t highest = uint64_t{connection.rank.dial} + limits::kUnprovenDialStepMax;
    const auto dial = static_cast<uint32_t>(std::min(uint64_t{body.dial}, highest));
    return OnSuperseded(target, dial, now_us);
  }
  counters_->Add(Counter::kDialsFailed);
  TargetFailed(target, GatedReason::kHandshake, now_us);
}

void ControlPlane::ActOnRefusal(Target& target, Uid expected, const RefusalBody& body, RefusalReason reason,
                                uint64_t now_us) {
  if (reason == RefusalReason::kSuperseded) {
    if (Pair* pair = FindPair(body.uid)) pair->dial_highest = std::max(pair->dial_highest, body.dial);
    return OnSuperseded(target, body.dial, now_us);
  }
  counters_->Add(Counter::kDialsFailed);
  const bool quarantined = reason == RefusalReason::kQuarantined;
  if (quarantined) EmitQuarantinedBy(body.uid, target.address, body.detail);
  if (quarantined || reason == RefusalReason::kSameUid) {
    OnFinalRefusal(target, expected, body.uid, now_us);
  } else {
    TargetFailed(target, GatedReason::kHandshake, now_us);
  }
}

// Blocks the target after a permanent refusal, unless the dial expected another incarnation.
void ControlPlane::OnFinalRefusal(Target& target, Uid expected, Uid by, uint64_t now_us) {
  if (expected == 0 || expected == by) {
    Block(target, by, now_us);
  } else {
    TargetFailed(target, GatedReason::kHandshake, now_us);
  }
}

// Redials immediately with a higher number if a link is still needed. Backs off after repeated refusals.
void ControlPlane::OnSuperseded(Target& target, uint32_t dial, uint64_t now_us) {
  target.dial_highest = std::max(target.dial_highest, dial);
  // Liveness: a balancer may send each retry to another linked peer, so the next dial outranks all links.
  if (options_.is_standalone) {
    for (const auto& [uid, pair] : pairs_) {
      if (pair->link != 0) target.dial_highest = std::max(target.dial_highest, pair->dial_highest);
    }
  }
  if (++target.superseded_retries > limits::kSupersededRetriesMax && NeededAt(target).has_value()) {
    counters_->Add(Counter::kDialsFailed);
    TargetFailed(target, GatedReason::kHandshake, now_us);
  } else {
    Reschedule(target, DialTime::kNow, now_us);
  }
}

void ControlPlane::EmitQuarantinedBy(Uid uid, const Endpoint& address, uint16_t reason) {
  Event event{.type = EventType::kQuarantinedBy};
  event.reason = static_cast<uint8_t>(KnownQuarantineReason(reason));
  event.uid = uid;
  event.address = &address;
  Emit(event);
}

void ControlPlane::OnQuarantined(Connection& connection, const FrameView& frame, uint64_t now_us) {
  QuarantineBody body;
  if (!frame.Read(&body)) return BadInput(connection, BadInputReason::kFrameTooShort, now_us);
  if (body.uid != options_.uid) return BadInput(connection, BadInputReason::kUnexpectedFrame, now_us);
  const Uid uid = connection.peer.uid;
  EmitQuarantinedBy(uid, connection.peer.address, static_cast<uint16_t>(body.reason));
  // Block the address first, because losing the link would trigger a redial.
  for (const auto& [id, target] : targets_) {
    const bool watched_here = std::ranges::find(target->watches, uid) != target->watches.end();
    const bool is_its_address = !IsClaim(connection) && target->address == connection.peer.address;
    const bool here = target->answered_by == uid || is_its_address || target->connect_uid == uid || watched_here;
    const bool somebody_else = target->connect_uid != 0 && target->connect_uid != uid;
    if (here && !somebody_else) Block(*target, uid, now_us);
  }
  CloseForPeer(connection, LinkDownReason::kQuarantined, DialTime::kBackoff, now_us);
}

}  // namespace skein::core
