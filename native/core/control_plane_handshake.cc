// The three-way handshake (hello, helloAck, ready), and the choice of one link per pair of incarnations.
#include <algorithm>
#include <utility>

#include "control_plane.h"
#include "limits.h"

namespace skein::core {
namespace {

bool VersionsOverlap(const Hello& hello) {
  return hello.version_min <= limits::kProtocolVersionMax && hello.version_max >= limits::kProtocolVersionMin;
}

// The address of a peer that cannot be dialled. See `placeholderAddress` in src/base/address.ts.
Endpoint Placeholder(const std::string& host, Uid uid) {
  std::string named = host + '%';
  for (int shift = 60; shift >= 0; shift -= 4) named += "0123456789abcdef"[(uid >> shift) & 0xf];
  return {named, 9};
}

}  // namespace

// Draining connections still count as pending, so that a flood of bad hellos is also bounded.
ConnectionId ControlPlane::OnAccepted(const std::string& remote, uint64_t now_us) {
  FreeRetired();
  counters_->Add(Counter::kAccepts);
  if (closing_) return 0;
  if (pending_accepts_ >= limits::kPendingHandshakesMax && !MakeRoomForHandshake(now_us)) {
    counters_->Add(BadInputReason::kTooManyConnections);
    Event event{.type = EventType::kBadInput};
    event.reason = static_cast<uint8_t>(BadInputReason::kTooManyConnections);
    event.text = remote;
    Emit(event);
    return 0;
  }
  auto connection = std::make_unique<Connection>();
  const ConnectionId id = next_connection_id_++;
  connection->id = id;
  connection->phase = Phase::kAwaitHello;
  connection->remote = remote;
  connection->started_us = now_us;
  connection->counts_as_pending = true;
  ++pending_accepts_;
  connections_[id] = std::move(connection);
  SetHandshakeDeadline(id, now_us);
  return id;
}

void ControlPlane::SetHandshakeDeadline(ConnectionId id, uint64_t now_us) {
  const uint64_t timeout_ms = std::max(limits::kHandshakeTimeoutMs, options_.dial.connect_timeout_ms);
  deadlines_.Set({DeadlineKind::kConnection, id}, now_us + timeout_ms * 1000);
}

// A peer sends its first message as soon as it has connected, so one without it is idle, unless `is_patient`.
bool ControlPlane::IsIdleHandshake(const Connection& connection, bool is_patient, uint64_t now_us) const {
  constexpr uint64_t kIdleUs = uint64_t{limits::kHandshakeIdleMs} * 1000;
  if (connection.phase == Phase::kAwaitReady) return now_us >= connection.hello_us + kIdleUs;
  const uint64_t silent_us = is_patient ? now_us - std::min(now_us, connection.started_us) : kIdleUs;
  return connection.phase == Phase::kAwaitHello && effects_->TlsIdleUs(connection.id).value_or(silent_us) >= kIdleUs;
}

bool ControlPlane::MakeRoomForHandshake(uint64_t now_us) {
  // The callers of a standalone transport may all start at once, so it takes as many as its backlog holds.
  const bool has_reserve = options_.is_standalone && pending_accepts_ < limits::kListenBacklog;
  const auto is_idle = [&](const auto& entry) { return IsIdleHandshake(*entry.second, has_reserve, now_us); };
  const auto oldest = std::find_if(connections_.begin(), connections_.end(), is_idle);
  if (oldest == connections_.end()) return has_reserve;
  Connection& idle = *oldest->second;
  BadInput(idle, BadInputReason::kTooManyConnections, now_us);
  DestroyConnection(idle);
  return true;
}

Hello ControlPlane::OwnHello(const Connection& connection, const Endpoint& dialed) {
  Hello hello;
  hello.version_min = limits::kProtocolVersionMin;
  hello.version_max = limits::kProtocolVersionMax;
  hello.uid = options_.uid;
  hello.dial = connection.rank.dial;
  hello.lane = connection.lane;
  hello.cluster = options_.cluster;
  hello.node_id = options_.node_id;
  hello.bind = options_.bind;
  hello.advertised = options_.advertised;
  hello.dialed = dialed;
  if (connection.lane != Lane::kControl) hello.host_tag = options_.host_tag;
  hello.has_system_lanes = options_.has_system_lanes;
  if (WantsProofs()) AddNonce(&hello);
  return hello;
}

void ControlPlane::WriteHello(Connection& connection, const Endpoint& dialed) {
  connection.phase = Phase::kHelloSent;
  const std::vector<uint8_t> body = EncodeHelloBody(OwnHello(connection, dialed));
  WriteFrame(connection, EncodeHead(FrameKind::kHello, 0, 0, body), body);
  if (WantsProofs()) BeginAdmission(connection, body);
}

void ControlPlane::WriteHelloAck(Connection& connection, const Endpoint& dialed, Bytes hello_body) {
  connection.phase = Phase::kAwaitReady;
  std::vector<uint8_t> body = EncodeHelloBody(OwnHello(connection, dialed));
  if (WantsProofs()) AppendProofs(connection, hello_body, &body);
  WriteFrame(connection, EncodeHead(FrameKind::kHelloAck, 0, 0, body), body);
}

std::optional<RefusalReason> ControlPlane::WhyRefuse(const Connection& connection, const Hello& hello) {
  if (!VersionsOverlap(hello)) return RefusalReason::kVersionUnsupported;
  if (hello.cluster != options_.cluster) return RefusalReason::kClusterMismatch;
  if (hello.uid == options_.uid) return RefusalReason::kSameUid;
  if (RequiresProofs() && !hello.nonce.has_value()) return RefusalReason::kUnauthenticated;
  if (!options_.is_standalone && !effects_->CertMatches(connection.id, hello.advertised.host)) {
    return RefusalReason::kUnauthenticated;
  }
  if (quarantined_.contains(hello.uid)) return RefusalReason::kQuarantined;
  // A new link would feed the inbox. The dialler backs off and tries again.
  if (effects_->InboxFull()) return RefusalReason::kBusy;
  if (hello.lane != Lane::kControl) return std::nullopt;
  const Pair* pair = FindPair(hello.uid);
  const Connection* link = pair == nullptr ? nullptr : LinkOf(*pair);
  // Refuse a dial that does not outrank the established link.
  const LinkRank rank{hello.dial, hello.uid};
  if (link != nullptr && !rank.Outranks(link->rank)) return RefusalReason::kSuperseded;
  return std::nullopt;
}

void ControlPlane::OnHello(Connection& connection, const FrameView& frame, uint64_t now_us) {
  std::optional<Hello> hello = DecodeHelloBody(frame.Body());
  if (!hello.has_value()) {
    Refuse(connection, RefusalReason::kMalformed, now_us);
    return;
  }
  const std::optional<RefusalReason> refusal = WhyRefuse(connection, *hello);
  if (refusal.has_value()) {
    RefuseHello(connection, *refusal, std::move(*hello), frame.Body(), now_us);
    return;
  }
  // Create no pair state yet, not even the dial number, because a hello is unauthenticated.
  connection.rank = {hello->dial, hello->uid};
  connection.lane = hello->lane;
  const Endpoint dialed = hello->dialed;
  connection.peer = IdentityOf(std::move(*hello));
  if (options_.is_standalone) {
    const std::string host = effects_->CertifiedInsteadOf(connection.id, connection.peer.address.host);
    if (!host.empty()) connection.peer.address = Placeholder(host, connection.peer.uid);
  }
  WriteHelloAck(connection, dialed, frame.Body());
  connection.hello_us = now_us;
  SetHandshakeDeadline(connection.id, now_us);
}

// `rest` is what follows the hello and its nonce in `body`.
std::optional<BadInputReason> ControlPlane::WhyRejectAck(Connection& connection, const Hello& hello,
                                                         Bytes body, Bytes rest) {
  // The ack must echo our dial number and lane.
  if (hello.dial != connection.rank.dial || hello.lane != connection.lane) return BadInputReason::kBadHello;
  const std::optional<Bytes> proofs = hello.nonce.has_value() ? DecodeProofs(rest) : Bytes();
  if (WantsProofs() && !proofs.has_value()) return BadInputReason::kBadHello;
  if (!VersionsOverlap(hello)) return BadInputReason::kVersionUnsupported;
  if (hello.cluster != options_.cluster) return BadInputReason::kClusterMismatch;
  if (hello.uid == options_.uid) return BadInputReason::kSameUid;
  const Bytes signed_ack = body.first(body.size() - rest.size());
  if (!RequiresProofs() && !hello.nonce.has_value()) connection.admission.reset();
  const bool admitted = connection.admission == nullptr || AdmitAcceptor(connection, signed_ack, *proofs);
  return admitted ? std::nullopt : std::optional(BadInputReason::kUnauthenticated);
}

void ControlPlane::OnHelloAck(Connection& connection, const FrameView& frame, uint64_t now_us) {
  if (!HasHelloMagic(frame.Body())) return BadInput(connection, BadInputReason::kBadMagic, now_us);
  Bytes rest;
  std::optional<Hello> hello = DecodeHelloBody(frame.Body(), &rest);
  const std::optional<BadInputReason> bad =
      hello.has_value() ? WhyRejectAck(connection, *hello, frame.Body(), rest) : BadInputReason::kBadHello;
  if (bad == BadInputReason::kUnauthenticated) return RejectAcceptor(connection, std::move(*hello), now_us);
  if (bad.has_value()) return BadInput(connection, *bad, now_us);
  // TLS has checked the dialled host, and a standalone node does not use the advertised one.
  if (!options_.is_standalone && !effects_->CertMatches(connection.id, hello->advertised.host)) {
    return BadInput(connection, BadInputReason::kUnauthenticated, now_us);
  }
  connection.peer = IdentityOf(std::move(*hello));
  if (connection.lane != Lane::kControl) return OnLaneAck(connection, now_us);
  const Uid uid = connection.peer.uid;
  Target* target = FindTarget(connection.target_id);
  if (target == nullptr) return CloseConnection(connection, Draining::kDrop, now_us);
  if (const auto quarantine = quarantined_.find(uid); quarantine != quarantined_.end()) {
    // A peer normally learns of its quarantine when it dials this node. A probe also notifies it, because it
    // may never dial. Send `ready` first: with secrets, the peer trusts the notice only on a link.
    if (!target->probes.empty()) {
      WriteReady(connection);
      const QuarantineBody body{uid, quarantine->second, {}};
      WriteStruct(connection, FrameKind::kQuarantined, 0, 0, body);
    }
    target->dial = 0;
    counters_->Add(Counter::kDialsFailed);
    // Answer the probes before the address is blocked.
    OnAnswer(*target, uid, now_us);
    BadInput(connection, BadInputReason::kQuarantined, now_us);
    OnFinalRefusal(*target, connection.expected, uid, now_us);
    return;
  }
  if (Pair* pair = FindPair(uid)) pair->dial_highest = std::max(pair->dial_highest, connection.rank.dial);
  if (connection.expected != 0 && connection.expected != uid) {
    OnOtherIncarnation(connection, *target, now_us);
  } else {
    OnExpectedAck(connection, *target, now_us);
  }
}

void ControlPlane::OnOtherIncarnation(Connection& connection, Target& target, uint64_t now_us) {
  Event event{.type = EventType::kIdentityChanged};
  event.uid = connection.expected;
  event.address = &target.address;
  event.peer = &connection.peer;
  // Close without `ready`, so that the peer never establishes this link.
  Emit(event);
  CloseConnection(connection, Draining::kDrop, now_us);
  OnAnswer(target, connection.peer.uid, now_us);
  target.unexpected_uid = connection.peer.uid;
  DialFailed(connection, GatedReason::kHandshake, now_us);
}

void ControlPlane::OnExpectedAck(Connection& connection, Target& target, uint64_t now_us) {
  const Uid uid = connection.peer.uid;
  const bool probed = std::ranges::find(target.probes, uid, &PendingProbe::uid) != target.probes.end();
  OnAnswer(target, uid, now_us);
  target.dial = 0;
  target.unexpected_uid = 0;
  const Pair* pair = FindPair(uid);
  const bool healthy = pair != nullptr && pair->link != 0 && !pair->Suspected();
  // Close without `ready` if a probe found a healthy link, or if a higher-ranked link exists by now.
  if ((probed && healthy) || !WouldWin(connection)) {
    CloseConnection(connection, Draining::kDrop, now_us);
  } else {
    WriteReady(connection);
    target.linked_uid = uid;
    if (options_.is_standalone && connection.peer.address != target.address) {
      connection.advertised = std::make_unique<Endpoint>(std::exchange(connection.peer.address, target.address));
    }
    Complete(connection, now_us);
  }
  Reschedule(target, DialTime::kBackoff, now_us);
}

void ControlPlane::OnReady(Connection& connection, const FrameView& frame, uint64_t now_us) {
  if (RequiresProofs() && !AdmitDialler(connection, frame.Body())) {
    return Refuse(connection, RefusalReason::kUnauthenticated, now_us);
  }
  connection.counts_as_pending = false;
  --pending_accepts_;
  connection.lane == Lane::kControl ? Complete(connection, now_us) : HandOver(connection, now_us);
}

// Whether this connection would replace its pair's current link.
bool ControlPlane::WouldWin(const Connection& connection) {
  const Pair* pair = FindPair(connection.peer.uid);
  const Connection* link = pair == nullptr ? nullptr : LinkOf(*pair);
  return link == nullptr || connection.rank.Outranks(link->rank);
}

// Makes a connection the link after its handshake, unless the current link ranks higher.
void ControlPlane::Complete(Connection& connection, uint64_t now_us) {
  connection.phase = Phase::kComplete;
  connection.admission.reset();
  deadlines_.Clear({DeadlineKind::kConnection, connection.id});
  // Pair state is created only now that the handshake is complete.
  counters_->Add(Counter::kHandshakesCompleted);
  NoteHandshake(connection, now_us);
  Pair& pair = EnsurePair(connection.peer.uid);
  pair.dial_highest = std::max(pair.dial_highest, connection.rank.dial);
  Connection* former = LinkOf(pair);
  if (former != nullptr) counters_->Add(Counter::kSuperseded);
  if (!WouldWin(connection)) {
    // Drop its messages, which could overtake those of the link. The sender sees a new session.
    SendGoodbye(connection, GoodbyeReason::kSuperseded);
    CloseConnection(connection, Draining::kDrop, now_us);
    // The link may have been held for this very handshake.
    ReleaseHeldLink(pair.uid, now_us);
    return;
  }
  BecomeLink(connection, pair, now_us);
  if (former != nullptr) {
    // The former link drains after linkUp, and its messages carry the older session number.
    SendGoodbye(*former, GoodbyeReason::kSuperseded);
    CloseConnection(*former, Draining::kDeliver, now_us);
  }
}

void ControlPlane::BecomeLink(Connection& connection, Pair& pair, uint64_t now_us) {
  const auto former_address = linked_at_.find(pair.peer.address);
  if (former_address != linked_at_.end() && former_address->second == pair.uid)
    linked_at_.erase(former_address);
  pair.link = connection.id;
  // The advertised address may have changed since the last hello.
  pair.peer = connection.peer;
  pair.redial = false;
  pair.gone_raised = false;
  connection.session = ++pair.session;
  pair.address_is_claim = IsClaim(connection);
  if (!pair.address_is_claim) linked_at_[pair.peer.address] = pair.uid;
  counters_->Add(Counter::kLinksUp);
  EmitLinkUp(connection);
  for (const uint64_t id : TargetsOf(pair)) {
    Target* target = FindTarget(id);
    // Reset the backoff, whichever side dialled.
    target->attempts = 0;
    target->accepted = true;
    target->superseded_retries = 0;
    target->first_refused_us = 0;
    target->backoff.Reset();
    AbandonDial(*target, false, now_us);
    Reschedule(*target, DialTime::kBackoff, now_us);
  }
  if (!pair.watched) return;
  // A heartbeat request applies to one socket, so repeat it for every session.
  AskForBeats(pair);
  if (!pair.detector.has_value()) StartDetector(pair, now_us);
}

void ControlPlane::EmitLinkUp(const Connection& connection) {
  Event event{.type = EventType::kLinkUp};
  event.uid = connection.peer.uid;
  event.session = connection.session;
  event.connection = connection.id;
  event.on = connection.peer.has_system_lanes;
  event.attempts = std::min(connection.peer.version_max, limits::kProtocolVersionMax);
  event.address = connection.advertised.get();
  event.reason = IsClaim(connection) ? 1 : 0;
  const bool is_named = options_.is_standalone && connection.dialled;
  const std::string certified = is_named ? effects_->CertifiedInsteadOf(connection.id, connection.peer.address.host) : "";
  event.text = certified;
  event.peer = &connection.peer;
  Emit(event);
}

}  // namespace skein::core
