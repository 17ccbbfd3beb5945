// One end of a TLS 1.3 connection, without I/O. Seal encrypts and Open decrypts. Every call appends its
// output to `wire`, which must be sent in order.
//
// One thread owns the session at a time: a handshake thread, the control thread, or for a data lane finally a
// JavaScript thread.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "../core/bytes.h"
#include "tls_context.h"
#include "tls_names.h"

struct bio_method_st;

namespace skein::io {

enum class TlsState : uint8_t {
  kHandshake,
  kOpen,
  // The remaining states are final.
  kEnded,            // the peer sent close_notify
  kUnauthenticated,  // either end's certificate or key was rejected
  kNotTls,           // any other protocol error
};

// The order must match `src/transport/native/event-codes.ts`.
enum class CertificateFault : uint8_t {
  kNone,
  kMissing,
  kExpired,
  kNotYetValid,
  kRevoked,
  kUnknownAuthority,
  kWrongName,
  kWrongUsage,
  kCrlExpired,
  kInvalid,
};

class TlsSession {
 public:
  // `dialled` is the host name to verify, or nullopt for an acceptor. The SSL object is created lazily.
  TlsSession(std::shared_ptr<const TlsContext> context, std::optional<std::string> dialled);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  TlsState State() const { return state_; }
  // The first problem found in the peer's certificate.
  CertificateFault Fault() const { return fault_; }
  // Whether the handshake has started.
  bool HasBegun() const { return ssl_ != nullptr; }
  // Also true for an acceptor that rejected the peer's certificate, so that it can send a refusal.
  bool CanSeal() const { return can_seal_; }
  bool CertMatches(const std::string& host) const { return hosts_.Include(host); }
  std::string AnyHost() const { return hosts_.Any(); }
  // The peer's certificate as DER. Call it only after a successful handshake.
  std::vector<uint8_t> PeerCertificate() const;

  // Advances the handshake, which can take milliseconds. Returns the number of bytes consumed.
  size_t Handshake(core::Bytes sealed, std::vector<uint8_t>* wire);
  // Consumes all of `sealed`, decrypts every complete record into `plain`, and returns the plaintext size.
  // That is at most `sealed.size()` + kRecordBytesMax. The buffers may overlap if `sealed` starts at least
  // kRecordBytesMax after `plain`.
  size_t Open(core::Bytes sealed, uint8_t* plain, std::vector<uint8_t>* wire);
  // Encrypts into maximum-size records. Returns false if the session is broken.
  bool Seal(core::Bytes plain, std::vector<uint8_t>* wire);
  // Writes close_notify, once. Seal fails afterwards.
  void SealEnd(std::vector<uint8_t>* wire);
  // Retains 34 KiB of buffers between calls, for speed. Suits the few busy lanes, not the many idle links.
  void KeepBuffers();

 private:
  class Call;

  static const bio_method_st* Memory();
  static int OnRead(BIO* bio, char* to, int room);
  static int OnWrite(BIO* bio, const char* from, int count);
  static int OnVerify(int good, X509_STORE_CTX* store);
  static void OnMessage(int written, int version, int type, const void* body, size_t length, SSL* ssl, void* self);

  bool Distrusts() const { return fault_ != CertificateFault::kNone; }
  bool Begin();
  void OnHandshakeDone();
  // Handles an unsuccessful OpenSSL call, which either needs more input or ends the session.
  void OnStopped();

  const std::shared_ptr<const TlsContext> context_;
  const std::optional<std::string> dialled_;
  SSL* ssl_ = nullptr;
  CertifiedHosts hosts_;
  TlsState state_ = TlsState::kHandshake;
  bool can_seal_ = false;
  CertificateFault fault_ = CertificateFault::kNone;
  bool notified_ = false;  // close_notify was received
  bool flooded_ = false;
  uint32_t tokens_ = tls_limits::kPostHandshakeMax;
  uint32_t records_in_ = 0;
  uint32_t records_of_key_ = 0;  // counts both directions

  // Valid only during a call.
  core::Bytes input_;
  std::vector<uint8_t>* wire_ = nullptr;
  bool starved_ = false;
};

}  // namespace skein::io
