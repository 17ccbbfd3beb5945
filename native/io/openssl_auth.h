// Implements core::Authenticator with the OpenSSL that Node exports.
#pragma once

#include "../core/auth.h"

namespace skein::io {

class OpensslAuth final : public core::Authenticator {
 public:
  // Construct it on a JavaScript thread, before the control thread uses it.
  OpensslAuth();

  void RandomBytes(uint8_t* to, size_t count) override;
  void Hmac(core::Bytes key, std::span<const core::Bytes> parts, uint8_t* out32) const override;
};

}  // namespace skein::io
