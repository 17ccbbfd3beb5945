// What a control plane tells the layer above, with the names of `src/transport/transport.ts`. The order of
// every enum is the code that crosses to JavaScript; `src/transport/native/event-codes.ts` lists the same
// order.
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
  kLaneOpened,   // raised by the shell, for `reason` as the lane and `attempts` as the dial number
  kLaneFailed,   // `attempts` is the dial number
  kBeat,         // while beats are recorded: `attempts` is the sequence number, `phi` when it was sent, `ms` when it came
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

// How the secrets of two nodes do not fit.
enum class SecretMismatch : uint8_t { kNone, kOnlyHere, kOnlyThere, kDiffer };

// As `transport.ts` and the counters spell it.
const char* NameOf(BadInputReason reason);

enum class GatedReason : uint8_t { kRefused, kTimeout, kUnreachable, kHandshake, kNoDescriptors };

// The reasons of GatedReason, in their order, after one of its own.
enum class LaneFailedReason : uint8_t { kNoLink, kRefused, kTimeout, kUnreachable, kHandshake, kNoDescriptors };

enum class SuspicionCause : uint8_t { kSilence, kGone };

enum class ProbeOutcome : uint8_t { kAlive, kGone, kUnknown };

// One connection of one control plane; never reused.
using ConnectionId = uint64_t;

// What a hello said of the other end.
struct PeerIdentity {
  Uid uid = 0;
  std::string node_id;
  Endpoint address;  // advertised: the one to dial and to name
  Endpoint bind;
  uint64_t host_tag = 0;
};

PeerIdentity IdentityOf(Hello&& hello);

// One event. Which fields mean something follows from the type; pointers are valid during the call only.
struct Event {
  EventType type = EventType::kNone;
  uint8_t reason = 0;  // code of the type's reason, cause or outcome
  bool on = false;     // suspected, stalled; of refused: not proven; of laneOpened: on this host
  SecretMismatch secrets = SecretMismatch::kNone;  // of badInput; `peer` then is who shares none with us
  Uid uid = 0;
  uint32_t session = 0;
  uint32_t attempts = 0;
  double phi = 0;
  double ms = 0;                // silentMs, loopAgeMs, retryInMs, gapMs
  ConnectionId connection = 0;  // of linkUp and badInput; the name under which a laneOpened is handed over
  Lane lane = Lane::kControl;   // of laneFailed
  Uid dialler = 0;              // of laneOpened
  const Endpoint* address = nullptr;
  const PeerIdentity* peer = nullptr;
  std::string_view text = {};  // remote of badInput, message of startFailed
  Bytes bytes = {};            // payload of message
};

}  // namespace skein::core
