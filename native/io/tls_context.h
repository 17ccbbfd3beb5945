// What a node shows and whom it trusts: TLS 1.3 only, and only the given authorities. It never changes, so that
// sessions on any thread share it; new certificates are a new context.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <string>

#include "tls_limits.h"

namespace skein::io {

// PEM, as `checkTls` of src/transport/tls-options.ts leaves it.
struct TlsSettings {
  std::string cert;  // the node's, and then its chain
  std::string key;
  std::string ca;
  std::string crl;  // may be empty
  uint32_t records_per_key = tls_limits::kRecordsPerKey;
};

class TlsContext {
 public:
  // On a JavaScript thread. Null when OpenSSL does not take them; `why` then has its words.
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
