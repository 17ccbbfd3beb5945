// The control plane's events, named as in `src/transport/transport.ts`. Enum values are passed to JavaScript,
// so their order must match `src/transport/native/event-codes.ts`.
#pragma once

#include <cstdint>
#include <string_view>

#include "frame.h"
#include "hello.h"

namespace skein::core {

enum class EventType : uint8_t {
  kNone,
  kLinkUp,
  kLinkDown,
  kMessage,
  kGated,
  kRefused,
  kSuspicion,
  kStalled,
  kIdentityChanged,
  kProbed,
  kQuarantinedBy,
  kPaused,
  kBadInput,
  kStarted,      // listening; `address` is the advertised one
  kStartFailed,  // `text` says why
  kClosed,       // every socket is closed
  kLaneOpened,   // emitted by the I/O layer; `attempts` is the dial number
  kLaneFailed,   // `attempts` is the dial number
  kBeat,         // a recorded heartbeat: `attempts` is its sequence, `phi` its send time, `ms` its arrival
};

enum class LinkDownReason : uint8_t {
  kClosedByPeer,
  kResetByPeer,
  kSuperseded,
  kGoodbye,
  kBadInput,
  kQuarantined,
  kDisconnected,
  kOutboxFull,
  kIoError,
};

enum class BadInputReason : uint8_t {
  kFrameTooLarge,
  kFrameTooShort,
  kBadCrc,
  kBadMagic,
  kBadHello,
  kUnknownKind,
  kUnexpectedFrame,
  kTruncatedFrame,
  kHandshakeTimeout,
  kClusterMismatch,
  kVersionUnsupported,
  kQuarantined,
  kSameUid,
  kTooManyConnections,
  kUnauthenticated,
};

inline constexpr uint8_t kBadInputReasons = 15;

// Which of two nodes has secrets, if they share none.
enum class SecretMismatch : uint8_t { kNone, kOnlyHere, kOnlyThere, kDiffer };

// Returns the name used by `transport.ts` and the counters.
const char* NameOf(BadInputReason reason);

enum class GatedReason : uint8_t { kRefused, kTimeout, kUnreachable, kHandshake, kNoDescriptors };

// kNoLink, followed by the values of GatedReason in the same order.
enum class LaneFailedReason : uint8_t { kNoLink, kRefused, kTimeout, kUnreachable, kHandshake, kNoDescriptors };

enum class SuspicionCause : uint8_t { kSilence, kGone };

enum class ProbeOutcome : uint8_t { kAlive, kGone, kUnknown };

// One connection of one control plane; never reused.
using ConnectionId = uint64_t;

// A peer's identity, from its hello.
struct PeerIdentity {
  Uid uid = 0;
  std::string node_id;
  Endpoint address;  // the advertised address
  Endpoint bind;
  uint64_t host_tag = 0;
  bool has_system_lanes = false;
  uint16_t version_max = 0;
};

PeerIdentity IdentityOf(Hello&& hello);

// The type determines which fields are set. Pointers are valid only during the Emit call.
struct Event {
  EventType type = EventType::kNone;
  uint8_t reason = 0;  // code of the type's reason, cause or outcome; kLinkUp: 1 for `isInbound`
  bool on = false;     // suspected or stalled; kRefused: unauthenticated; kLaneOpened: same host;
                       // kLinkUp: the peer has system lanes; kGated: the TCP connect had succeeded
  SecretMismatch secrets = SecretMismatch::kNone;  // kBadInput; if set, `peer` is the rejected peer
  Uid uid = 0;
  uint32_t session = 0;
  uint32_t attempts = 0;  // kLinkUp: the highest protocol version that both ends speak
  double phi = 0;
  double ms = 0;                // silentMs, loopAgeMs, retryInMs, gapMs
  ConnectionId connection = 0;  // kLinkUp and kBadInput; kLaneOpened: the handover id
  Lane lane = Lane::kControl;   // kLaneOpened and kLaneFailed
  Uid dialler = 0;              // kLaneOpened
  const Endpoint* address = nullptr;
  const PeerIdentity* peer = nullptr;
  std::string_view text = {};  // remote of badInput, message of startFailed, failed lookup of a dial,
                                // certified host of linkUp
  Bytes bytes = {};            // payload of message
};

}  // namespace skein::core
