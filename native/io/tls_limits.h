// The limits of the addon's TLS. docs/reference/limits.md lists those that affect peers.
#pragma once

#include <cstdint>

namespace skein::io::tls_limits {

// The largest record: 16 KiB plus TLS 1.3 overhead, rounded up. Also bounds a buffered partial record.
inline constexpr uint32_t kRecordBytesMax = 16 * 1024 + 512;

// The plaintext encrypted per system call.
inline constexpr uint32_t kSealBytesMax = 128 * 1024;

// AES-GCM is good for 2^24.5 full records under one key (RFC 8446, 5.5).
inline constexpr uint32_t kRecordsPerKey = 1u << 23;

// A token bucket for the peer's post-handshake messages (tickets and key updates), each of which costs as
// much as twenty small records: its size, and the number of records that earn one token.
inline constexpr uint32_t kPostHandshakeMax = 32;
inline constexpr uint32_t kRecordsPerToken = 1024;

// The handshake pool is backlogged once a step has waited kBehindAfterUs, and for kBehindLastsUs afterwards,
// so that equally busy peers can answer. Handshake timeouts are suspended meanwhile, but for at most
// kBehindUsMax, because an attacker could keep the pool busy.
inline constexpr uint64_t kBehindAfterUs = 100'000;
inline constexpr uint64_t kBehindLastsUs = 1'000'000;
inline constexpr uint64_t kBehindUsMax = 30'000'000;

// Handshake threads per process, further limited by the number of CPUs.
inline constexpr uint32_t kHandshakeThreadsMax = 4;

}  // namespace skein::io::tls_limits
