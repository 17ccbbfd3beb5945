// One end of a connection of TLS 1.3, without a socket: bytes in, bytes out. It moves with its descriptor, from the
// threads that shake hands to the control thread, and for a data lane on to a JavaScript loop; one has it at a time.
// Whatever a call has to send is appended to `wire`, and must go out in that order.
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
  kShaking,
  kOpen,
  // From here on nothing is read any more.
  kEnded,            // by the peer's close_notify
  kUnauthenticated,  // a certificate, the peer's or ours, or the key behind it, is not what it should be
  kNotTls,           // anything else that is not TLS as it is spoken here
};

// The order is the code that crosses to `src/transport/native/event-codes.ts`.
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
  // `dialled`: the host that the peer must be called; none for an acceptor. Costs nothing before the first Shake.
  TlsSession(std::shared_ptr<const TlsContext> context, std::optional<std::string> dialled);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  TlsState State() const { return state_; }
  // The first thing that was found wrong with the peer's certificate.
  CertificateFault Fault() const { return fault_; }
  // Shake was called before.
  bool HasBegun() const { return ssl_ != nullptr; }
  // Also of an acceptor whose peer has no good certificate: it can be told so.
  bool CanSeal() const { return can_seal_; }
  bool IsCalled(const std::string& host) const { return hosts_.Include(host); }

  // Goes on with the handshake, which takes milliseconds. Returns how much of `sealed` was part of it.
  size_t Shake(core::Bytes sealed, std::vector<uint8_t>* wire);
  // Takes all of `sealed`, and returns how many bytes it has put at `plain`: it keeps none that it could read. They
  // are at most kRecordBytesMax more than `sealed`, which may lie in the same memory, that far behind `plain`.
  size_t Open(core::Bytes sealed, uint8_t* plain, std::vector<uint8_t>* wire);
  // In full records, but for the last. False when the session is broken.
  bool Seal(core::Bytes plain, std::vector<uint8_t>* wire);
  // close_notify, once; nothing can be sealed after it.
  void SealEnd(std::vector<uint8_t>* wire);
  // Keeps 34 KiB between calls, which is quicker: for lanes, which are few and busy. Links are many and idle.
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
  void OnShaken();
  // A call of OpenSSL has come to nothing: for want of bytes, or for good.
  void OnStopped();

  const std::shared_ptr<const TlsContext> context_;
  const std::optional<std::string> dialled_;
  SSL* ssl_ = nullptr;
  CertifiedHosts hosts_;
  TlsState state_ = TlsState::kShaking;
  bool can_seal_ = false;
  CertificateFault fault_ = CertificateFault::kNone;
  bool notified_ = false;  // of the peer's end
  bool flooded_ = false;
  uint32_t asides_left_ = tls_limits::kAsidesMax;
  uint32_t records_in_ = 0;
  uint32_t records_of_key_ = 0;  // both ways

  // During a call.
  core::Bytes input_;
  std::vector<uint8_t>* wire_ = nullptr;
  bool starved_ = false;
};

}  // namespace skein::io
