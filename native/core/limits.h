// The limits of the native transport. A test checks the shared ones against `src/transport/limits.ts`, which
// documents them.
#pragma once

#include <cstddef>
#include <cstdint>

namespace skein::core::limits {

// Shared with TypeScript.
inline constexpr uint32_t kControlFrameBytesMax = 4 * 1024 * 1024;
inline constexpr uint32_t kHelloFrameBytesMax = 2048;
inline constexpr uint32_t kClusterNameBytesMax = 255;
inline constexpr uint32_t kNodeIdBytesMax = 255;
inline constexpr uint32_t kHostBytesMax = 255;
inline constexpr uint32_t kControlOutboxBytesMax = 16 * 1024 * 1024;
inline constexpr uint32_t kPendingHandshakesMax = 256;
inline constexpr uint32_t kHandshakeTimeoutMs = 10'000;
inline constexpr uint32_t kHandshakeIdleMs = 2000;
inline constexpr uint32_t kTlsStartsMax = 8;
inline constexpr uint32_t kTlsDialsPerAddressMax = 8;
inline constexpr uint32_t kTlsQueueMaxMs = 30'000;
inline constexpr uint32_t kTlsOldestEvery = 8;
inline constexpr uint32_t kAwaitedMs = 10'000;
inline constexpr uint32_t kQuarantinedMax = 65'536;
inline constexpr uint32_t kWantedPeersMax = 4096;
inline constexpr uint32_t kSelfPauseMs = 500;
inline constexpr uint32_t kDrainTimeoutMs = 1000;
inline constexpr uint32_t kSecretsMax = 4;
inline constexpr uint32_t kSecretBytesMin = 16;
inline constexpr uint32_t kSecretBytesMax = 256;
inline constexpr uint32_t kNonceBytes = 32;
inline constexpr uint32_t kProofBytes = 32;
inline constexpr uint32_t kResolvedAddressesMax = 16;
inline constexpr uint32_t kLookupWaitMs = 500;
inline constexpr uint32_t kLookupTimeoutMs = 8000;
inline constexpr uint32_t kAnswerFreshMs = 5000;
inline constexpr uint32_t kMissingNameMs = 30'000;
inline constexpr uint32_t kLookupThreadsMax = 2;
// The pauses after failed lookups. See `src/base/platform/name-lookups.ts`.
inline constexpr uint32_t kLookupPauseMinMs = 125;
inline constexpr uint32_t kLookupPauseMaxMs = 4000;
inline constexpr uint32_t kLookupPromptAnswerMs = 1000;
inline constexpr uint32_t kLookupSlowPauseMaxMs = 10'000;
inline constexpr uint32_t kNextAddressMs = 250;
inline constexpr uint32_t kKeepAliveMs = 20'000;

inline constexpr uint16_t kProtocolVersionMin = 2;
inline constexpr uint16_t kProtocolVersionMax = 2;

// Timing.
inline constexpr uint32_t kLatenessMinMs = 10;     // timer lag below this is normal
inline constexpr uint32_t kSharedLatenessPeersMin = 3;  // peers needed for the shared-lateness rule
inline constexpr uint32_t kSharedLatenessPercentMin = 75;  // half could be an even partition
inline constexpr uint32_t kTickMs = 100;            // the control thread wakes at least this often
inline constexpr uint32_t kIdleTickMs = 500;        // or this often, while it has no deadline
inline constexpr uint32_t kBeatIntervalMinMs = 20;  // the shortest interval an observer can request
inline constexpr uint32_t kLoopPingMinMs = 50;      // at most one ping to a JavaScript loop in this time
inline constexpr uint32_t kBackoffFloorMs = 10;     // minimum time between dials to one address
inline constexpr uint32_t kConnectLostMs = 250;     // a slower connect has probably lost its SYN
inline constexpr uint32_t kBusyRetryMs = 1000;      // delay of a dial while the inbox is full

// The adaptive connect timeout.
inline constexpr uint32_t kDialMargin = 4;
inline constexpr uint32_t kDialGrowthMax = 8;
inline constexpr uint32_t kDialTimeoutMaxMs = 10'000;
inline constexpr uint32_t kUnansweredConnectMaxMs = 2000;

// Immediate retries after `superseded` refusals, before backoff applies.
inline constexpr uint32_t kSupersededRetriesMax = 3;

// How far an unauthenticated refusal may raise the dial number, so that it cannot exhaust the range.
inline constexpr uint32_t kUnprovenDialStepMax = 1024;

// Lane dials in flight. Allows a burst to kWantedPeersMax peers.
inline constexpr uint32_t kLaneDialsMax = 4096;

// The pairs that are neither linked nor watched, and that survive an eviction. One runs after as many new pairs.
inline constexpr uint32_t kPairsMax = 256;
// The uids kept of evicted pairs that had a link. Refused connections show that such a peer is gone.
inline constexpr uint32_t kOnceLinkedMax = 8192;

// Memory.
inline constexpr uint32_t kReceiveBufferBytes = 64 * 1024;
inline constexpr uint32_t kPartialFrameKeptBytesMax = 64 * 1024;  // capacity kept after a large frame
inline constexpr uint32_t kWriteChunkBytes = 256 * 1024;          // one write given to the kernel
inline constexpr uint32_t kRingBytesMin = 64 * 1024;
inline constexpr uint32_t kRingBytesMax = 16 * 1024 * 1024;
inline constexpr uint32_t kInboxBytesMax = 64 * 1024 * 1024;
inline constexpr int kListenBacklog = 4096;
inline constexpr uint32_t kAcceptsPerTurnMax = 64;  // then the other sockets have their turn

// Data lanes.
inline constexpr uint32_t kLaneReceiveBytes = 256 * 1024;  // the receive buffer of one JavaScript loop
inline constexpr uint32_t kHandOversMax = 1024;  // lane sockets awaiting adoption, per transport
inline constexpr uint32_t kLaneUserTimeoutMs = 30'000;  // TCP_USER_TIMEOUT of lane sockets

}  // namespace skein::core::limits
