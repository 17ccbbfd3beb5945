// Validates incoming frames by length, CRC and kind, and routes them by the connection's phase.
#include "control_plane.h"
#include "limits.h"

namespace skein::core {

template <typename Body>
void ControlPlane::WriteStruct(Connection& connection, FrameKind kind, uint8_t flags, uint32_t sequence,
                               const Body& body) {
  uint8_t bytes[sizeof(Body)];
  Store(bytes, body);
  WriteFrame(connection, EncodeHead(kind, flags, sequence, bytes), bytes);
}

template void ControlPlane::WriteStruct(Connection&, FrameKind, uint8_t, uint32_t, const HeartbeatBody&);
template void ControlPlane::WriteStruct(Connection&, FrameKind, uint8_t, uint32_t, const RefusalBody&);
template void ControlPlane::WriteStruct(Connection&, FrameKind, uint8_t, uint32_t, const WatchBody&);
template void ControlPlane::WriteStruct(Connection&, FrameKind, uint8_t, uint32_t, const QuarantineBody&);
template void ControlPlane::WriteStruct(Connection&, FrameKind, uint8_t, uint32_t, const GoodbyeBody&);

void ControlPlane::WriteFrame(Connection& connection, const FrameHead& head, Bytes body) {
  counters_->Add(Counter::kFramesOut);
  counters_->Add(Counter::kBytesOut, head.size() + body.size());
  connection.queued_end = effects_->Write(connection.id, head, body);
}

void ControlPlane::OnData(ConnectionId id, Bytes bytes, uint64_t now_us) {
  FreeRetired();
  counters_->Add(Counter::kBytesIn, bytes.size());
  Connection* connection = FindConnection(id);
  if (connection == nullptr) return;
  connection->reader.Feed(bytes);
  // This terminates, because each iteration consumes a frame or returns.
  while ((connection = FindConnection(id)) != nullptr) {
    const bool closing = connection->phase == Phase::kClosing;
    if (closing && connection->draining == Draining::kUnreadable) return;
    // A connection that never became a link has the smaller frame limit, even while it drains.
    const bool early = connection->session == 0;
    FrameView frame;
    switch (connection->reader.Next(early ? limits::kHelloFrameBytesMax : limits::kControlFrameBytesMax,
                                    &frame)) {
      case FrameReader::Status::kNeedMore:
        return;
      case FrameReader::Status::kTooLarge:
        BadInput(*connection, BadInputReason::kFrameTooLarge, now_us);
        return;
      case FrameReader::Status::kTooShort:
        BadInput(*connection, BadInputReason::kFrameTooShort, now_us);
        return;
      // The handler may close or destroy the connection; it is looked up again for the next frame.
      case FrameReader::Status::kFrame:
        counters_->Add(Counter::kFramesIn);
        if (AdmitFrame(*connection, frame, now_us)) HandleFrame(*connection, frame, now_us);
    }
  }
}

bool ControlPlane::AdmitFrame(Connection& connection, const FrameView& frame, uint64_t now_us) {
  // Frames that will be dropped need no validation.
  if (connection.phase == Phase::kClosing && connection.draining == Draining::kDrop) return true;
  // Check the magic before the CRC, so that another protocol is not counted as corruption.
  const bool first = connection.phase == Phase::kAwaitHello;
  std::optional<BadInputReason> bad;
  if (first && !HasHelloMagic(frame.Body())) {
    bad = BadInputReason::kBadMagic;
  } else if (!frame.CrcMatches()) {
    bad = BadInputReason::kBadCrc;
  } else if (!IsKnownKind(frame.header.kind)) {
    bad = BadInputReason::kUnknownKind;
  } else if (frame.header.lane != Lane::kControl) {
    bad = BadInputReason::kUnexpectedFrame;
  }
  if (!bad.has_value()) return true;
  BadInput(connection, *bad, now_us);
  return false;
}

void ControlPlane::HandleFrame(Connection& connection, const FrameView& frame, uint64_t now_us) {
  const FrameKind kind = frame.header.kind;
  switch (connection.phase) {
    case Phase::kAwaitHello:
      if (kind == FrameKind::kHello) return OnHello(connection, frame, now_us);
      break;
    case Phase::kHelloSent:
      if (kind == FrameKind::kHelloAck) return OnHelloAck(connection, frame, now_us);
      if (kind == FrameKind::kRefusal) return OnRefusal(connection, frame, now_us);
      break;
    case Phase::kAwaitReady:
      if (kind == FrameKind::kReady) return OnReady(connection, frame, now_us);
      // Accept the notice only on a control connection. With secrets, the dialler is not authenticated yet.
      if (kind == FrameKind::kQuarantined && !RequiresProofs() && connection.lane == Lane::kControl) {
        return OnQuarantined(connection, frame, now_us);
      }
      if (kind == FrameKind::kGoodbye) return OnGoodbye(connection, frame, now_us);
      break;
    case Phase::kComplete:
      return HandleLinkFrame(connection, frame, now_us);
    case Phase::kClosing:
      if (kind == FrameKind::kMessage) OnMessage(connection, frame, now_us);
      return;
    case Phase::kConnecting:
      return;
  }
  BadInput(connection, BadInputReason::kUnexpectedFrame, now_us);
}

void ControlPlane::HandleLinkFrame(Connection& connection, const FrameView& frame, uint64_t now_us) {
  switch (frame.header.kind) {
    case FrameKind::kHeartbeat:
      return OnHeartbeat(connection, frame, now_us);
    case FrameKind::kEcho:
      return OnEcho(connection, frame, now_us);
    case FrameKind::kPing:
      return OnPing(connection, now_us);
    case FrameKind::kPong:
      return OnPong(connection, now_us);
    case FrameKind::kWatch:
      return OnWatchFrame(connection, frame, now_us);
    case FrameKind::kMessage:
      return OnMessage(connection, frame, now_us);
    case FrameKind::kQuarantined:
      return OnQuarantined(connection, frame, now_us);
    case FrameKind::kGoodbye:
      return OnGoodbye(connection, frame, now_us);
    default:
      return BadInput(connection, BadInputReason::kUnexpectedFrame, now_us);
  }
}

void ControlPlane::OnMessage(Connection& connection, const FrameView& frame, uint64_t now_us) {
  // Count dropped messages, separately for quarantined peers.
  if (connection.phase == Phase::kClosing && connection.draining == Draining::kDrop) {
    const bool quarantined = quarantined_.contains(connection.peer.uid);
    counters_->Add(quarantined ? Counter::kQuarantinedFramesDropped : Counter::kMessagesDropped);
    return;
  }
  Event event{.type = EventType::kMessage};
  event.uid = connection.peer.uid;
  event.session = connection.session;
  event.bytes = frame.Body();
  if (Emit(event)) {
    counters_->Add(Counter::kMessagesIn);
    return;
  }
  // The inbox is full. Pausing reads would also stop heartbeats, so close the link instead. The new session
  // number tells the peer that messages may be lost.
  counters_->Add(Counter::kInboxFull);
  if (connection.phase == Phase::kComplete) SendGoodbye(connection, GoodbyeReason::kUnwanted);
  connection.draining = Draining::kDrop;
  CloseForPeer(connection, LinkDownReason::kIoError, DialTime::kBackoff, now_us);
}

void ControlPlane::OnGoodbye(Connection& connection, const FrameView& frame, uint64_t now_us) {
  GoodbyeBody body;
  if (!frame.Read(&body)) return BadInput(connection, BadInputReason::kFrameTooShort, now_us);
  if (body.reason == GoodbyeReason::kUnauthenticated && connection.phase == Phase::kAwaitReady) {
    const SecretMismatch secrets = WantsProofs() ? SecretMismatch::kDiffer : SecretMismatch::kOnlyThere;
    return BadInput(connection, BadInputReason::kUnauthenticated, now_us, secrets, &connection.peer);
  }
  // Keep sending on this socket until its replacement completes here.
  if (body.reason == GoodbyeReason::kSuperseded && connection.phase == Phase::kComplete) {
    connection.peer_superseded = true;
    return;
  }
  // Redial a peer that is shutting down immediately, to detect its exit. Otherwise back off.
  const DialTime dial = body.reason == GoodbyeReason::kShutdown ? DialTime::kNow : DialTime::kBackoff;
  CloseForPeer(connection, LinkDownReason::kGoodbye, dial, now_us);
}

}  // namespace skein::core
