// The bounds of TLS in the addon; docs/reference/limits.md names those that a peer can meet.
#pragma once

#include <cstdint>

namespace skein::io::tls_limits {

// A record on the wire: 16 KiB, and what TLS 1.3 may add to them, rounded up. A session holds less than this of
// one that is incomplete.
inline constexpr uint32_t kRecordBytesMax = 16 * 1024 + 512;

// Sealed for one call of the kernel. What that does not take waits with its socket.
inline constexpr uint32_t kSealBytesMax = 128 * 1024;

// AES-GCM is good for 2^24.5 full records under one key (RFC 8446, 5.5).
inline constexpr uint32_t kRecordsPerKey = 1u << 23;

// Tickets and key updates that a peer may send in a row, and the records by which it earns another: each costs
// as much as twenty small records, and carries nothing.
inline constexpr uint32_t kAsidesMax = 32;
inline constexpr uint32_t kRecordsPerAside = 1024;

// Handshakes are behind from when one has waited so long for a thread, and for a while after it: the peers, who
// may be as busy, have to answer. Timeouts wait meanwhile, but not for ever: strangers could keep the threads busy.
inline constexpr uint64_t kBehindAfterUs = 100'000;
inline constexpr uint64_t kBehindLastsUs = 1'000'000;
inline constexpr uint64_t kBehindUsMax = 30'000'000;

// Threads that shake hands, per process; never more than there are processors.
inline constexpr uint32_t kHandshakeThreadsMax = 4;

}  // namespace skein::io::tls_limits
