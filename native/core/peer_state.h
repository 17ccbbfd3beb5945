// The state of a control plane: one Connection per socket, one Pair per incarnation, one Target per address.
// Plain data; the rules are in `control_plane*.cc`.
#pragma once

#include <cmath>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "backoff.h"
#include "detection_tally.h"
#include "effects.h"
#include "frame.h"
#include "phi_accrual.h"

namespace skein::core {

enum class Phase : uint8_t {
  kConnecting,  // dialled: connect is pending
  kHelloSent,   // dialled: waits for helloAck or refusal
  kAwaitHello,  // accepted: waits for the hello
  kAwaitReady,  // accepted: helloAck written
  kComplete,    // handshake done on our side; the pair's link unless superseded
  kClosing,     // our side is shut down, reading to EOF
};

// How a closing connection treats incoming data.
enum class Draining : uint8_t {
  kDrop,        // count messages and drop them
  kDeliver,     // deliver messages, because the socket was only superseded
  kUnreadable,  // do not parse the stream
};

// Orders the links of a pair: dial number first, then the dialler's uid.
struct LinkRank {
  uint32_t dial = 0;
  Uid dialler = 0;

  friend auto operator<=>(const LinkRank&, const LinkRank&) = default;

  // Whether a new socket of this rank replaces `former`. For liveness, it wins a tie once dial numbers
  // saturate, so that a dead link can still be replaced.
  bool Outranks(const LinkRank& former) const {
    return *this > former || (*this == former && dial == UINT32_MAX);
  }
};

// The authentication state of a handshake with secrets.
struct Admission {
  std::vector<uint8_t> transcript;
  size_t secret = 0;  // dialler: the index of the shared secret
};

struct Connection {
  ConnectionId id = 0;
  Phase phase = Phase::kConnecting;
  bool dialled = false;
  uint64_t started_us = 0;  // when it was dialled or accepted
  uint64_t hello_us = 0;    // acceptor: when the hello arrived
  // Whether this is a control link or a data lane.
  Lane lane = Lane::kControl;
  // The address of an outbound lane. Cleared once a failure has been reported.
  std::unique_ptr<Endpoint> lane_address;
  // For a link that a standalone node has dialled: the peer's advertised address, if it is another one.
  std::unique_ptr<Endpoint> advertised;
  // For a lane: its dial looks the peer's name up. For a link: the next lane dial does.
  bool looks_up = false;
  // Set during a handshake with secrets.
  std::unique_ptr<Admission> admission;
  // Dialler: the target (0 for a lane), and the expected incarnation (0 for any).
  uint64_t target_id = 0;
  Uid expected = 0;
  LinkRank rank;
  PeerIdentity peer;  // uid 0 until its hello is known
  std::string remote;
  bool counts_as_pending = false;  // accepted and never completed, until it is destroyed
  uint32_t session = 0;
  FrameReader reader;
  Draining draining = Draining::kDrop;
  // The peer sent a `superseded` goodbye, so a replacement connection is expected.
  bool peer_superseded = false;
  // The peer has sent FIN since. The link is held open until the replacement's `ready` arrives.
  bool held = false;

  uint32_t beat_interval_ms = 0;  // 0 if the peer does not watch this node
  uint64_t beat_due_us = 0;
  uint64_t last_beat_us = 0;
  uint32_t beat_sequence = 0;
  uint32_t message_sequence = 0;
  // Queue positions after the last frame, beat, echo and pong: unwritten while above WrittenBytes.
  uint64_t queued_end = 0;
  uint64_t beat_end = 0;
  uint64_t echo_end = 0;
  uint64_t pong_end = 0;
  uint64_t pinged_us = 0;  // when the unanswered ping was sent, or 0
};

struct Pair {
  Uid uid = 0;
  ConnectionId link = 0;
  uint32_t session = 0;
  uint32_t dial_highest = 0;
  PeerIdentity peer;  // as of the last completed handshake; address of the watch before that
  bool address_is_claim = false;  // see `ControlPlane::IsClaim`
  bool linked_before_eviction = false;
  // Whether this peer has ever been linked.
  bool WasLinked() const { return session > 0 || linked_before_eviction; }
  // `disconnect` was called, but one end still watches the other: closed when neither does.
  bool unwanted = false;

  bool watched = false;
  uint64_t watch_target_id = 0;
  std::optional<PhiAccrual> detector;
  DetectionTally tally;
  double suspected_ms = 0;        // on the detectors' clock, when it was last suspected
  bool extended = false;           // granted one extra interval, because most peers were late
  bool silent = false;            // suspicion(silence) raised and not yet withdrawn
  bool gone = false;              // suspicion(gone) raised and not yet withdrawn
  bool gone_raised = false;       // `gone` was reported since the link was last established
  bool awaits_first_beat = true;  // the session's first gap includes the dial, and is not sampled
  bool redial = false;       // linked but silent, so dial a second socket
  bool checking_freeze = false;  // a dial tests whether the silent peer's kernel accepts connections
  bool frozen = false;           // a freeze check has succeeded since the last heartbeat
  double excused_ms = 0;         // the length of silence that freeze checks have excused so far
  bool stalled = false;
  int64_t stalled_since_ms = 0;  // start of the stall, as last reported
  uint32_t loop_age_ms = 0;
  double rtt_ms = std::nan("");
  // The times of `EchoAges`, or 0.
  uint64_t echoed_us = 0;
  uint64_t run_since_us = 0;
  uint64_t answered_us = 0;
  uint64_t last_use = 0;  // order in which idle pairs are forgotten

  bool Suspected() const { return silent || gone; }
  bool WantsDial() const { return link == 0 || redial; }
  void ForgetFreeze() {
    checking_freeze = frozen = false;
    excused_ms = 0;
  }
};

// A probe that waits for the outcome of a dial to its address.
struct PendingProbe {
  Uid uid = 0;
  bool dialed = false;  // a dial has started since the probe was requested
  uint64_t first_refused_us = 0;
};

struct Target {
  uint64_t id = 0;
  Endpoint address;
  bool connect = false;
  Uid connect_uid = 0;  // 0: any incarnation will do
  std::vector<Uid> watches;
  std::vector<PendingProbe> probes;
  // The incarnation that last answered at this address.
  Uid answered_by = 0;
  // The incarnation whose link was dialled here, since the last `Connect` for any incarnation.
  Uid linked_uid = 0;
  // The incarnation that answered the last dial instead of the expected one, or 0.
  Uid unexpected_uid = 0;
  ConnectionId dial = 0;
  uint32_t attempts = 0;
  uint32_t superseded_retries = 0;
  // Since the last freeze check began, a dial was connected at its deadline, or a link has come up.
  bool accepted = false;
  // When the current run of refused connections began, or 0.
  uint64_t first_refused_us = 0;
  uint64_t last_dial_us = 0;
  // Until then, messages are presumed to wait for the dials to this address.
  uint64_t awaited_until_us = 0;
  // The highest dial number reported by a `superseded` refusal from this address.
  uint32_t dial_highest = 0;
  // A final refusal by `blocked_by`: no dial until another incarnation is asked for.
  bool blocked = false;
  Uid blocked_by = 0;
  Backoff backoff;

  explicit Target(uint64_t backoff_min_us) : backoff(backoff_min_us) {}
  bool Wanted() const { return connect || !watches.empty(); }
};

enum class DeadlineKind : uint8_t {
  kConnection,  // connect and handshake, handshake, or drain: whatever the phase waits for
  kDial,        // next dial of a target
  kBeat,        // next beat on a connection
  kSilence,     // when the detector of a pair would cross its threshold, or a freeze check is due
  kWatchStart,  // a watched pair without a link gets its detector
  kPing,        // next ping to all witnesses
};

struct DeadlineKey {
  DeadlineKind kind;
  uint64_t id;

  friend auto operator<=>(const DeadlineKey&, const DeadlineKey&) = default;
};

}  // namespace skein::core
