// The cryptography of shared-secret authentication: secure random bytes and HMAC-SHA-256. The I/O layer
// injects it, so the core needs no library and tests can be deterministic.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "bytes.h"
#include "limits.h"

namespace skein::core {

using Nonce = std::array<uint8_t, limits::kNonceBytes>;
using Proof = std::array<uint8_t, limits::kProofBytes>;

class Authenticator {
 public:
  virtual ~Authenticator() = default;

  virtual void RandomBytes(uint8_t* to, size_t count) = 0;
  // HMAC-SHA-256 of the parts, one after another, into 32 bytes at `out32`.
  virtual void Hmac(Bytes key, std::span<const Bytes> parts, uint8_t* out32) const = 0;
};

// The running time depends only on the lengths, which prevents timing attacks.
bool EqualInConstantTime(Bytes a, Bytes b);

}  // namespace skein::core
