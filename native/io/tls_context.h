// A node's TLS 1.3 configuration: its certificate and trusted CAs. It is immutable, so sessions on any thread
// can share it. Rotating certificates creates a new context.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <string>

#include "tls_limits.h"

namespace skein::io {

// PEM strings, as normalised by `checkTls` in src/transport/tls-options.ts.
struct TlsSettings {
  std::string cert;  // the leaf certificate, then its chain
  std::string key;
  std::string ca;
  std::string crl;  // may be empty
  uint32_t records_per_key = tls_limits::kRecordsPerKey;
};

class TlsContext {
 public:
  // Call on a JavaScript thread. On failure, returns null and stores OpenSSL's error in `why`.
  static std::shared_ptr<const TlsContext> Create(const TlsSettings& settings, std::string* why);

  TlsContext(SSL_CTX* context, uint32_t records_per_key) : context_(context), records_per_key_(records_per_key) {}
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  SSL_CTX* Get() const { return context_; }
  uint32_t RecordsPerKey() const { return records_per_key_; }

 private:
  SSL_CTX* const context_;
  const uint32_t records_per_key_;
};

}  // namespace skein::io
