// One node's control plane as a sans-IO state machine, specified in `docs/internals/protocol.md`. It takes
// timestamped inputs, acts through Effects, and reports its next deadline. It is not thread-safe.
// `src/transport/control/control-plane.ts` is the TypeScript equivalent.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "auth.h"
#include "counters.h"
#include "deadline_table.h"
#include "dial_timeouts.h"
#include "effects.h"
#include "flat_map.h"
#include "local_health.h"
#include "pause_meter.h"
#include "peer_state.h"

namespace skein::core {

// Failure detection features that can be disabled, to measure their effect.
enum DetectionPart : uint8_t {
  kNativeBeats = 1,     // off: a blocked event loop delays heartbeats
  kOwnPauses = 2,       // off: local pauses count as silence of peers
  kSharedLateness = 4,  // off: no extra interval when most peers are late at once
  kLocalHealth = 8,     // off: local trouble does not extend timeouts
  kRefusals = 16,       // off: a process that is gone is detected by its silence only
  kSendTimes = 32,      // off: a burst after packet loss is sampled by arrival times
};

struct HeartbeatOptions {
  uint32_t interval_ms = 1000;
  uint32_t echo_every = 10;
  double phi_threshold = 8;
  uint32_t acceptable_pause_ms = 2000;
  uint32_t min_std_deviation_ms = 20;
  uint32_t window_size = 200;
  uint32_t stalled_after_ms = 2000;
  uint32_t freeze_tolerance_ms = 0;
  uint8_t without = 0;  // DetectionPart
};

struct DialOptions {
  uint32_t connect_timeout_ms = 1000;
  uint32_t backoff_min_ms = 100;
  uint32_t backoff_max_ms = 10'000;
  uint32_t backoff_watched_max_ms = 1000;
  uint32_t confirm_gone_ms = 50;
};

struct ControlPlaneOptions {
  std::string cluster;
  std::string node_id;
  Uid uid = 0;
  Endpoint bind;
  Endpoint advertised;
  HeartbeatOptions heartbeat;
  DialOptions dial;
  // Shared secrets for mutual authentication. Empty disables it. The caller enforces the limits.
  std::vector<std::vector<uint8_t>> secrets{};
  // Peers without secrets are admitted too. See `isNetworkTrusted` in src/transport/transport.ts.
  bool is_network_trusted = false;
  uint64_t random_seed = 0;
  // Identifies this host in lane hellos. With 0, lanes stay on TCP.
  uint64_t host_tag = 0;
  // Tells peers that the owner of this plane accepts the system lanes.
  bool has_system_lanes = false;
  // The owner has no membership. See `isStandalone` in src/transport/transport.ts.
  bool is_standalone = false;
};

// One entry of `peers()`.
struct PeerStatus {
  Uid uid = 0;
  Endpoint address;
  ConnectionId link = 0;  // 0: not linked
  bool watched = false;
  double phi = 0;
  double silent_ms = 0;
  uint32_t loop_age_ms = 0;
  double rtt_ms = 0;
  // Detector statistics. All zero until the detector starts.
  double observed_ms = 0;
  double suspect_after_ms = 0;
  double lateness_mean_ms = 0;
  double lateness_deviation_ms = 0;
  DetectionTally tally{};
};

enum class EndKind : uint8_t { kEof, kReset, kError };

// See src/transport/echoes.ts for these two.
struct PingPlan {
  std::vector<Uid> witnesses;
  uint32_t delay_ms = 0;
  uint32_t interval_ms = 0;
  uint32_t echo_ms = 0;
};

struct EchoAges {
  double echoed_ms;
  double run_ms;
  double answered_ms;
};

class ControlPlane {
 public:
  // `effects`, `counters` and `auth` must outlive the control plane; `auth` may be null where there is no
  // secret.
  ControlPlane(ControlPlaneOptions options, Effects* effects, Counters* counters, Authenticator* auth);
  ControlPlane(const ControlPlane&) = delete;
  ControlPlane& operator=(const ControlPlane&) = delete;

  // --- Socket inputs. Ids of destroyed connections are ignored.
  // Returns 0 if closing or if too many handshakes are pending. The caller must then close the socket.
  ConnectionId OnAccepted(const std::string& remote, uint64_t now_us);
  // The id of the next accepted or dialled socket.
  ConnectionId NextConnection() const { return next_connection_id_; }
  void OnConnected(ConnectionId id, uint64_t now_us);
  void OnConnectFailed(ConnectionId id, GatedReason reason, uint64_t now_us);
  void OnData(ConnectionId id, Bytes bytes, uint64_t now_us);
  void OnEnd(ConnectionId id, EndKind kind, uint64_t now_us);
  // The TLS layer rejected the peer. Only OnEnd may follow.
  void OnRejected(ConnectionId id, BadInputReason reason, uint64_t now_us);

  // --- Timer inputs.
  void OnDeadline(uint64_t now_us);
  // Reports a local pause. Call it before the inputs that arrived during the pause.
  void OnLocalPause(const LocalPause& local_pause, uint64_t now_us);
  uint64_t NextDeadline() { return deadlines_.Next(); }

  // --- Commands.
  void Connect(const Endpoint& address, Uid uid, uint64_t now_us);
  void Disconnect(const Endpoint& address, uint64_t now_us);
  void Send(Uid uid, Bytes bytes, uint64_t now_us);
  void Watch(Uid uid, const Endpoint& address, uint64_t now_us);
  void Unwatch(Uid uid, uint64_t now_us);
  void Probe(Uid uid, const Endpoint& address, uint64_t now_us);
  void Quarantine(Uid uid, QuarantineReason reason, uint64_t now_us);
  // Changes the settings for all peers. Their current silence still counts.
  void SetHeartbeat(const HeartbeatOptions& heartbeat, uint64_t now_us);
  void PlanPings(const PingPlan& plan, uint64_t now_us);
  // Raises a kBeat for every heartbeat from a watched peer.
  void RecordBeats(bool on) { record_beats_ = on; }
  // Dials a data lane beside the complete link to `uid`. One HandOver or one kLaneFailed follows.
  // With an empty host in `address`, the lane is dialled at the address of the link's peer.
  // With uid 0 and an address, it needs no link. See `sample` in src/transport/transport.ts.
  void OpenLane(Uid uid, Lane lane, uint32_t dial, uint64_t now_us, const Endpoint& address = {});
  // Messages wait for a connection to this address, for which Connect has been called.
  void NoteAwaited(const Endpoint& address, uint64_t now_us);
  // Sends a goodbye on every link and drains. No event follows. Complete when Drained() is true.
  void Close(uint64_t now_us);
  bool Drained() const { return closing_ && connections_.empty(); }

  std::vector<PeerStatus> Peers(uint64_t now_us) const;
  std::vector<EchoAges> Echoes(const std::vector<Uid>& uids, uint64_t now_us);
  DialPriority PriorityOf(ConnectionId id, uint64_t now_us);
  // Whether the connection is a link, or a superseded one that still drains.
  bool DeliversMessages(ConnectionId id);

 private:
  // When a dial that has become necessary may begin.
  enum class DialTime : uint8_t {
    kNow,            // at once, whatever was planned
    kUnlessPlanned,  // at once, unless a dial is planned already
    kBackoff,        // after the back-off, unless a dial is planned already
  };

  // --- control_plane.cc: lookup and bookkeeping
  Connection* FindConnection(ConnectionId id);
  Connection* LinkOf(const Pair& pair);
  Pair* FindPair(Uid uid);
  Pair& EnsurePair(Uid uid);
  void ForgetIdlePairs();
  Target* FindTarget(uint64_t id);
  Target* FindTarget(const Endpoint& address);
  // Returns null at kWantedPeersMax, or if the host name is empty or too long.
  Target* EnsureTarget(const Endpoint& address);
  // Ids of the targets at which this incarnation is wanted or was found.
  std::vector<uint64_t> TargetsOf(const Pair& pair) const;
  void FreeRetired();
  bool Emit(const Event& event);

  // --- control_plane_close.cc: closing connections and links
  void CloseConnection(Connection& connection, Draining draining, uint64_t now_us);
  void DestroyConnection(Connection& connection);
  void SendGoodbye(Connection& connection, GoodbyeReason reason);
  // If `connection` is its pair's link, emits kLinkDown and schedules the redial.
  void LoseLink(Connection& connection, LinkDownReason reason, DialTime dial, uint64_t now_us);
  // Returns the pair whose link is `connection`, or null.
  Pair* PairLinkedBy(const Connection& connection);
  // Counts, reports and closes. For a secret mismatch, `stranger` is the peer's unverified identity.
  void BadInput(Connection& connection, BadInputReason reason, uint64_t now_us,
                SecretMismatch secrets = SecretMismatch::kNone, const PeerIdentity* stranger = nullptr);
  void CloseForPeer(Connection& connection, LinkDownReason reason, DialTime dial, uint64_t now_us);
  void ReleaseHeldLink(Uid uid, uint64_t now_us);
  void CloseIfUnwanted(Pair& pair, uint64_t now_us);
  bool AwaitsReadyFrom(Uid uid) const;
  void OnConnectionDeadline(Connection& connection, uint64_t now_us);

  // --- control_plane_dial.cc: targets
  std::optional<Uid> NeededAt(const Target& target);
  bool IsLinked(Uid uid);
  // Whether the peer's address is only its own claim. A standalone node binds an address only by dialling it.
  bool IsClaim(const Connection& connection) const { return options_.is_standalone && !connection.dialled; }
  void Reschedule(Target& target, DialTime time, uint64_t now_us);
  void StartDial(Target& target, uint64_t now_us);
  // Creates an outbound connection and starts its connect. A lane names its control `link`.
  Connection& AddDial(const Endpoint& address, Uid expected, uint64_t now_us, ConnectionId link = 0);
  // Called at a dial's deadline. Sets a later one and returns true if the dial is entitled to more time.
  bool ExtendDial(const Connection& connection, uint64_t now_us);
  // Whether a dial's TCP connect has succeeded. With TLS, that is before its phase changes.
  bool IsAccepted(const Connection& dial) const;
  // Adapts the timeout of later dials to a handshake that has just completed.
  void NoteHandshake(const Connection& connection, uint64_t now_us);
  // Returns the failed lookup, if that may explain why a dial failed.
  std::string_view LookupFailure(const Endpoint& address, GatedReason reason) const;
  // Whether the dial to a watched peer waits for this process to start its TLS handshake.
  bool IsDialQueued(Uid uid);
  void PlanDial(Target& target, uint64_t at_us);
  uint32_t NextDialNumber(const Connection& connection, const Target& target);
  void DialFailed(Connection& connection, GatedReason reason, uint64_t now_us);
  void TargetFailed(Target& target, GatedReason reason, uint64_t now_us, bool accepted = false);
  bool OnRefusedConnection(Target& target, uint64_t now_us);
  void OnAnswer(Target& target, Uid uid, uint64_t now_us);
  void FinishProbes(Target& target, ProbeOutcome outcome);
  void EmitProbed(Uid uid, ProbeOutcome outcome);
  uint64_t BackoffUs(Target& target);
  void RedialSilentPeers(uint64_t now_us);
  bool AwaitsSilent(const Target& target);
  void Unblock(Target& target, Uid uid);
  void Block(Target& target, Uid uid, uint64_t now_us);
  void AbandonDial(Target& target, bool withdrawn, uint64_t now_us);

  // --- control_plane_handshake.cc
  // Closes the oldest idle inbound handshake. Returns false if there is no room for another.
  bool MakeRoomForHandshake(uint64_t now_us);
  bool IsIdleHandshake(const Connection& connection, bool is_patient, uint64_t now_us) const;
  void SetHandshakeDeadline(ConnectionId id, uint64_t now_us);
  Hello OwnHello(const Connection& connection, const Endpoint& dialed);
  void WriteHello(Connection& connection, const Endpoint& dialed);
  void OnHello(Connection& connection, const FrameView& frame, uint64_t now_us);
  void WriteHelloAck(Connection& connection, const Endpoint& dialed, Bytes hello_body);
  std::optional<RefusalReason> WhyRefuse(const Connection& connection, const Hello& hello);
  void OnHelloAck(Connection& connection, const FrameView& frame, uint64_t now_us);
  std::optional<BadInputReason> WhyRejectAck(Connection& connection, const Hello& hello, Bytes body,
                                             Bytes rest);
  void OnOtherIncarnation(Connection& connection, Target& target, uint64_t now_us);
  void OnExpectedAck(Connection& connection, Target& target, uint64_t now_us);
  bool WouldWin(const Connection& connection);
  void OnReady(Connection& connection, const FrameView& frame, uint64_t now_us);
  void Complete(Connection& connection, uint64_t now_us);
  void BecomeLink(Connection& connection, Pair& pair, uint64_t now_us);
  void EmitLinkUp(const Connection& connection);

  // --- control_plane_refusal.cc
  // Sends an unauthenticated refusal, when there is no valid hello to answer.
  void Refuse(Connection& connection, RefusalReason reason, uint64_t now_us);
  // Refuses a hello, with proofs if both ends use secrets.
  void RefuseHello(Connection& connection, RefusalReason reason, Hello&& hello, Bytes hello_body,
                   uint64_t now_us);
  void WriteRefusal(Connection& connection, const RefusalBody& body, Bytes proofs);
  RefusalBody RefusalOf(RefusalReason reason) const;
  void OnRefusal(Connection& connection, const FrameView& frame, uint64_t now_us);
  void ActOnRefusal(Target& target, Uid expected, const RefusalBody& body, RefusalReason reason,
                    uint64_t now_us);
  void OnFinalRefusal(Target& target, Uid expected, Uid by, uint64_t now_us);
  void OnUnprovenRefusal(Connection& connection, Target& target, const RefusalBody& body,
                         RefusalReason reason, uint64_t now_us);
  void OnSuperseded(Target& target, uint32_t dial, uint64_t now_us);
  void EmitQuarantinedBy(Uid uid, const Endpoint& address, uint16_t reason);
  void OnQuarantined(Connection& connection, const FrameView& frame, uint64_t now_us);

  // --- control_plane_auth.cc: shared-secret authentication
  bool WantsProofs() const { return !options_.secrets.empty(); }
  bool RequiresProofs() const { return WantsProofs() && !options_.is_network_trusted; }
  void AddNonce(Hello* hello);
  Proof ProofOf(std::string_view label, size_t secret, Bytes transcript) const;
  static void BeginAdmission(Connection& connection, Bytes hello_body);
  void AppendProofs(Connection& connection, Bytes hello_body, std::vector<uint8_t>* ack_body);
  bool AdmitAcceptor(Connection& connection, Bytes signed_ack, Bytes proofs);
  bool AdmitDialler(const Connection& connection, Bytes ready_body) const;
  void WriteReady(Connection& connection);
  // Returns the trailer of a refusal: a count byte and one proof per secret.
  std::vector<uint8_t> RefusalProofs(Bytes hello_body, const RefusalBody& refusal) const;
  bool IsProven(const Connection& connection, Bytes refusal_body) const;
  void RejectAcceptor(Connection& connection, Hello&& hello, uint64_t now_us);

  // --- control_plane_lane.cc: data lanes, up to their hand-over
  void EmitLaneFailed(Uid uid, Lane lane, uint32_t dial, LaneFailedReason reason,
                      std::string_view lookup = {});
  void LaneDialFailed(Connection& connection, GatedReason reason);
  void OnLaneRefusal(Connection& connection, const RefusalBody& body, Bytes frame_body);
  void OnLaneAck(Connection& connection, uint64_t now_us);
  void HandOver(Connection& connection, uint64_t now_us);
  void EndLaneHandshakes(Uid uid, uint64_t now_us);

  // --- control_plane_input.cc: frames
  void HandleFrame(Connection& connection, const FrameView& frame, uint64_t now_us);
  // Validates magic, CRC, kind and lane, in that order. Returns false if it closed the connection.
  bool AdmitFrame(Connection& connection, const FrameView& frame, uint64_t now_us);
  void HandleLinkFrame(Connection& connection, const FrameView& frame, uint64_t now_us);
  void OnMessage(Connection& connection, const FrameView& frame, uint64_t now_us);
  void OnGoodbye(Connection& connection, const FrameView& frame, uint64_t now_us);
  void WriteFrame(Connection& connection, const FrameHead& head, Bytes body);
  template <typename Body>
  void WriteStruct(Connection& connection, FrameKind kind, uint8_t flags, uint32_t sequence,
                   const Body& body);

  // --- control_plane_beat.cc: heartbeats and suspicion
  void OnWatchFrame(Connection& connection, const FrameView& frame, uint64_t now_us);
  void OnHeartbeat(Connection& connection, const FrameView& frame, uint64_t now_us);
  void OnEcho(Connection& connection, const FrameView& frame, uint64_t now_us);
  void Beat(Connection& connection, uint64_t now_us);
  void AnswerEcho(Connection& connection, const FrameView& frame, const HeartbeatBody& beat, uint64_t now_us);
  void AskForBeats(Pair& pair);
  void StartDetector(Pair& pair, uint64_t now_us);
  void StopWatching(Pair& pair, uint64_t now_us);
  bool Uses(DetectionPart part) const { return (options_.heartbeat.without & part) == 0; }
  PhiOptions DetectorOptions() const;
  double HealthMultiplier(const Pair& pair, uint64_t now_us) const;
  // Whether most unsuspected peers are late, which suggests a local fault.
  bool MostAreLate(uint64_t now_us) const;
  void NoteSuspected(Pair& pair, uint64_t now_us);
  void EndSuspicion(Pair& pair, uint64_t now_us);
  void EmitBeat(const Connection& connection, const FrameView& frame, const HeartbeatBody& body,
                uint64_t now_us);
  // The next step if a silence lasts: a freeze check, or else the timeout.
  struct SilenceStep {
    double silent_ms;
    bool is_freeze_check;
  };
  SilenceStep NextStep(const Pair& pair, uint64_t now_us) const;
  void PlanSilence(const Pair& pair, uint64_t now_us);
  void CheckSilence(Pair& pair, uint64_t now_us);
  bool MayExcuse(const Pair& pair, double silent_ms) const;
  double FreezeCheckMs() const;
  void StartFreezeCheck(Pair& pair, double silent_ms, uint64_t now_us);
  // Ends a freeze check. If the peer is frozen, reports it as stalled and returns true.
  bool ToleratesFreeze(Pair& pair, double silent_ms, uint64_t now_us);
  void Excuse(Pair& pair, double silent_ms, uint64_t now_us);
  void RaiseGone(Pair& pair, uint64_t now_us);
  void EmitSuspicion(const Pair& pair, bool suspected, SuspicionCause cause, uint64_t now_us);
  void NoteLoopAge(Pair& pair, uint32_t loop_age_ms, uint64_t now_us);
  void ReportStall(Pair& pair, bool stalled, uint32_t loop_age_ms, uint64_t now_us);
  double DetectorMs(uint64_t now_us) const;

  // --- control_plane_ping.cc: the pings of a lease holder
  void Ping(uint64_t now_us);
  void OnPing(Connection& connection, uint64_t now_us);
  void OnPong(Connection& connection, uint64_t now_us);

  // --- control_plane_deadline.cc: due deadlines
  void Fire(const DeadlineKey& key, uint64_t now_us);

  ControlPlaneOptions options_;
  Effects* const effects_;
  Counters* const counters_;
  Authenticator* const auth_;
  Random random_;
  DeadlineTable<DeadlineKey> deadlines_;
  DialTimeouts timeouts_{options_.dial.connect_timeout_ms};

  FlatMap<ConnectionId, std::unique_ptr<Connection>> connections_;
  FlatMap<Uid, std::unique_ptr<Pair>> pairs_;
  std::map<uint64_t, std::unique_ptr<Target>> targets_;
  std::map<Endpoint, uint64_t> target_ids_;
  // Which linked incarnation advertises an address.
  std::map<Endpoint, Uid> linked_at_;
  std::unordered_map<Uid, QuarantineReason> quarantined_;
  std::deque<Uid> quarantine_order_;

  // Destroyed in the current input; kept until the next one, because callers up the stack may still hold
  // them.
  std::vector<std::unique_ptr<Connection>> destroyed_;
  std::vector<uint64_t> idle_targets_;

  ConnectionId next_connection_id_ = 1;
  uint64_t next_target_id_ = 1;
  uint64_t use_counter_ = 0;
  size_t pairs_after_eviction_ = 0;
  std::vector<Uid> once_linked_;  // evicted pairs that had a link, oldest first
  uint32_t pending_accepts_ = 0;
  uint32_t lane_dials_ = 0;  // lane dials in flight
  uint64_t pause_offset_us_ = 0;
  uint64_t early_redial_us_ = 0;
  LocalHealth health_;
  PingPlan pings_;
  // Safety: the last echo to any evicted pair. A witness must not take such a peer for silent.
  uint64_t forgotten_answer_us_ = 0;
  bool record_beats_ = false;
  bool closing_ = false;
};

// `host:port`, with brackets around an IPv6 literal.
std::string FormatEndpoint(const Endpoint& endpoint);

}  // namespace skein::core
