// Builds the SSL_CTX. Uses only the OpenSSL 3.0 API, so that one binary serves all supported Node versions.
#include "tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "openssl_gate.h"

namespace skein::io {
namespace {

// Stops OpenSSL from prompting on the terminal.
int NoPassphrase(char*, int, int, void*) { return -1; }

// Calls `use` for each object in `pem`. Returns false if there is none, one is damaged, or `use` fails.
template <typename T, typename Use>
bool EachInPem(const std::string& pem, T* (*read)(BIO*, T**, pem_password_cb*, void*), void (*release)(T*),
               Use use) {
  const std::unique_ptr<BIO, int (*)(BIO*)> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                 BIO_free);
  if (text == nullptr) return false;
  bool any = false;
  while (T* object = read(text.get(), nullptr, NoPassphrase, nullptr)) {
    const bool used = use(object) == 1;
    release(object);
    if (!used) return false;
    any = true;
  }
  if (!any || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return false;
  ERR_clear_error();
  return true;
}

bool UseOwnCertificate(SSL_CTX* context, const TlsSettings& settings) {
  int certificates = 0;
  const bool read = EachInPem(settings.cert, PEM_read_bio_X509_AUX, X509_free, [&](X509* certificate) -> long {
    if (certificates++ == 0) return SSL_CTX_use_certificate(context, certificate);
    return SSL_CTX_add1_chain_cert(context, certificate);
  });
  if (!read) return false;
  // As `node:tls` does, complete a lone certificate's chain from the CAs. Build it once and omit the root,
  // because parsing certificates is the most expensive part of a handshake.
  if (certificates == 1) {
    SSL_CTX_build_cert_chain(context, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
    ERR_clear_error();
  }
  BIO* text = BIO_new_mem_buf(settings.key.data(), static_cast<int>(settings.key.size()));
  EVP_PKEY* key = text == nullptr ? nullptr : PEM_read_bio_PrivateKey(text, nullptr, NoPassphrase, nullptr);
  const bool fits =
      key != nullptr && SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1;
  EVP_PKEY_free(key);
  BIO_free(text);
  return fits;
}

bool Configure(SSL_CTX* context, const TlsSettings& settings) {
  // Disable resumption, so that every connection's certificate is checked against the current CAs.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN | SSL_MODE_RELEASE_BUFFERS | SSL_MODE_AUTO_RETRY);
  const char* suites = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
  if (SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1) return false;
  if (SSL_CTX_set_ciphersuites(context, suites) != 1) return false;
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  const auto trust = [store](X509* authority) { return X509_STORE_add_cert(store, authority); };
  if (!EachInPem(settings.ca, PEM_read_bio_X509_AUX, X509_free, trust)) return false;
  if (!UseOwnCertificate(context, settings)) return false;
  if (settings.crl.empty()) return true;
  X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  const auto revoke = [store](X509_CRL* list) { return X509_STORE_add_crl(store, list); };
  return EachInPem(settings.crl, PEM_read_bio_X509_CRL, X509_CRL_free, revoke);
}

}  // namespace

std::shared_ptr<const TlsContext> TlsContext::Create(const TlsSettings& settings, std::string* why) {
  InsideOpenssl::Prepare();
  const InsideOpenssl inside;
  // Node shares this thread's error queue, so clear it before and after.
  ERR_clear_error();
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  if (context != nullptr && Configure(context, settings)) {
    ERR_clear_error();
    return std::make_shared<const TlsContext>(context, settings.records_per_key);
  }
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  *why = reason == nullptr ? "no reason given" : reason;
  ERR_clear_error();
  SSL_CTX_free(context);
  return nullptr;
}

TlsContext::~TlsContext() {
  const InsideOpenssl inside;
  SSL_CTX_free(context_);
}

}  // namespace skein::io
