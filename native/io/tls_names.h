// The hosts that a certificate is for, judged as `checkServerIdentity` of `node:tls` judges them, so that both
// transports let the same peers in. OpenSSL's own check differs: to it ".example" is any host below that name.
#pragma once

#include <openssl/types.h>

#include <string>
#include <string_view>
#include <vector>

namespace skein::io {

class CertifiedHosts {
 public:
  CertifiedHosts() = default;
  // Inside the gate of OpenSSL.
  explicit CertifiedHosts(const X509* certificate);

  // A name by the DNS names, or by the common names where there are none; a literal address by the addresses.
  bool Include(std::string_view host) const;

 private:
  std::vector<std::string> names_;
  std::vector<std::string> addresses_;  // of 4 or 16 bytes
};

// The 4 or 16 bytes of a literal address, whatever its zone; empty for a name.
std::string BytesOfLiteral(std::string_view host);

}  // namespace skein::io
