// Uses OpenSSL's one-shot HMAC, because a transcript is only a few kilobytes per connection.
#include "openssl_auth.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <cstdlib>
#include <vector>

#include "openssl_gate.h"

namespace skein::io {

OpensslAuth::OpensslAuth() { InsideOpenssl::Prepare(); }

void OpensslAuth::RandomBytes(uint8_t* to, size_t count) {
  const InsideOpenssl inside;
  // Abort, as Node does: a predictable nonce would break authentication.
  if (RAND_bytes(to, static_cast<int>(count)) != 1) std::abort();
}

void OpensslAuth::Hmac(core::Bytes key, std::span<const core::Bytes> parts, uint8_t* out32) const {
  std::vector<uint8_t> message;
  for (const core::Bytes part : parts) message.insert(message.end(), part.begin(), part.end());
  unsigned int length = 0;
  const InsideOpenssl inside;
  const unsigned char* made = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), message.data(),
                                   message.size(), out32, &length);
  // Out of memory. Abort rather than use an uninitialised proof.
  if (made == nullptr) std::abort();
}

}  // namespace skein::io
