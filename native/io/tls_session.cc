// A custom BIO lets OpenSSL use the caller's buffers, avoiding the extra copy of a memory BIO. Read-ahead is
// off, so OpenSSL buffers at most a partial record.
#include "tls_session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>
#include <string_view>
#include <utility>

#include "openssl_gate.h"

namespace skein::io {
namespace {

// Drains this thread's error queue, which Node may share, and returns whether any error concerns a
// certificate. The keywords must match `tlsFault` in src/transport/net/socket-errors.ts.
bool TakeErrorsOfCertificates() {
  bool found = false;
  while (const unsigned long error = ERR_get_error()) {
    const char* words = ERR_reason_error_string(error);
    const std::string_view reason = words == nullptr ? "" : words;
    for (const char* word : {"cert", "unknown ca", "signature"}) found |= reason.find(word) != reason.npos;
  }
  return found;
}

// Must match `certificateFault` in the same TypeScript file.
CertificateFault FaultOf(int error) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return CertificateFault::kExpired;
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return CertificateFault::kNotYetValid;
    case X509_V_ERR_CERT_REVOKED:
      return CertificateFault::kRevoked;
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return CertificateFault::kUnknownAuthority;
    case X509_V_ERR_INVALID_PURPOSE:
      return CertificateFault::kWrongUsage;
    case X509_V_ERR_CRL_HAS_EXPIRED:
      return CertificateFault::kCrlExpired;
    default:
      return CertificateFault::kInvalid;
  }
}

}  // namespace

// Binds the BIO's input and output buffers for the duration of one call.
class TlsSession::Call {
 public:
  Call(TlsSession* session, core::Bytes input, std::vector<uint8_t>* wire) : session_(session) {
    session->input_ = input;
    session->wire_ = wire;
    session->starved_ = false;
  }
  ~Call() {
    session_->input_ = {};
    session_->wire_ = nullptr;
  }

 private:
  const InsideOpenssl inside_;
  TlsSession* const session_;
};

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, std::optional<std::string> dialled)
    : context_(std::move(context)), dialled_(std::move(dialled)) {}

TlsSession::~TlsSession() {
  const InsideOpenssl inside;
  SSL_free(ssl_);
}

const BIO_METHOD* TlsSession::Memory() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "skein");
    if (made == nullptr) return made;
    BIO_meth_set_read(made, OnRead);
    BIO_meth_set_write(made, OnWrite);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return made;
  }();
  return method;
}

int TlsSession::OnRead(BIO* bio, char* to, int room) {
  auto* self = static_cast<TlsSession*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (self->input_.empty() || self->flooded_) {
    self->starved_ = true;
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t count = std::min(self->input_.size(), static_cast<size_t>(room));
  std::memcpy(to, self->input_.data(), count);
  self->input_ = self->input_.subspan(count);
  return static_cast<int>(count);
}

// Accepts all bytes, so that OpenSSL never has to retry a write.
int TlsSession::OnWrite(BIO* bio, const char* from, int count) {
  std::vector<uint8_t>* wire = static_cast<TlsSession*>(BIO_get_data(bio))->wire_;
  const auto* bytes = reinterpret_cast<const uint8_t*>(from);
  if (wire != nullptr) wire->insert(wire->end(), bytes, bytes + count);
  return count;
}

// On a bad certificate, a dialler aborts with an alert before sending its own. An acceptor completes the
// handshake, which the dialler already considers finished, so that it can send a refusal frame.
int TlsSession::OnVerify(int good, X509_STORE_CTX* store) {
  auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* self = static_cast<TlsSession*>(BIO_get_data(SSL_get_rbio(ssl)));
  if (good != 1 && !self->Distrusts()) self->fault_ = FaultOf(X509_STORE_CTX_get_error(store));
  if (!self->Distrusts() && X509_STORE_CTX_get_error_depth(store) == 0) {
    self->hosts_ = CertifiedHosts(X509_STORE_CTX_get0_cert(store));
    if (self->dialled_.has_value() && !self->CertMatches(*self->dialled_)) {
      self->fault_ = CertificateFault::kWrongName;
      X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
    }
  }
  return self->Distrusts() && self->dialled_.has_value() ? 0 : 1;
}

void TlsSession::OnMessage(int written, int, int type, const void* body, size_t length, SSL*, void* session) {
  auto* self = static_cast<TlsSession*>(session);
  if (type == SSL3_RT_HEADER) ++self->records_of_key_;
  if (written != 0) return;
  if (type == SSL3_RT_HEADER && ++self->records_in_ % tls_limits::kRecordsPerToken == 0) {
    self->tokens_ = std::min(self->tokens_ + 1, tls_limits::kPostHandshakeMax);
  } else if (type == SSL3_RT_HANDSHAKE && self->state_ == TlsState::kOpen) {
    self->tokens_ == 0 ? void(self->flooded_ = true) : void(--self->tokens_);
  } else if (type == SSL3_RT_ALERT && length == 2) {
    self->notified_ = static_cast<const uint8_t*>(body)[1] == SSL_AD_CLOSE_NOTIFY;
  }
}

bool TlsSession::Begin() {
  ssl_ = SSL_new(context_->Get());
  BIO* memory = ssl_ == nullptr || Memory() == nullptr ? nullptr : BIO_new(Memory());
  if (memory == nullptr) return false;
  BIO_set_data(memory, this);
  BIO_set_init(memory, 1);
  SSL_set_bio(ssl_, memory, memory);
  SSL_set_verify(ssl_, SSL_VERIFY_PEER, OnVerify);
  SSL_set_msg_callback(ssl_, OnMessage);
  SSL_set_msg_callback_arg(ssl_, this);
  dialled_.has_value() ? SSL_set_connect_state(ssl_) : SSL_set_accept_state(ssl_);
  // SNI does not allow IP addresses.
  if (!dialled_.has_value() || !BytesOfLiteral(*dialled_).empty()) return true;
  std::string name = *dialled_;
  return SSL_ctrl(ssl_, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data()) == 1;
}

size_t TlsSession::Handshake(core::Bytes sealed, std::vector<uint8_t>* wire) {
  const Call call(this, sealed, wire);
  const bool begun = ssl_ != nullptr || Begin();
  begun && SSL_do_handshake(ssl_) == 1 ? OnHandshakeDone() : OnStopped();
  return sealed.size() - input_.size();
}

void TlsSession::OnHandshakeDone() {
  ERR_clear_error();
  can_seal_ = true;
  if (SSL_get0_peer_certificate(ssl_) == nullptr) fault_ = CertificateFault::kMissing;
  const bool trusted = !Distrusts() && SSL_get_verify_result(ssl_) == X509_V_OK;
  state_ = trusted ? TlsState::kOpen : TlsState::kUnauthenticated;
}

// Avoids SSL_get_error, which is misled by stale entries in the thread's error queue. Clearing the queue
// before each call would slow down every message.
void TlsSession::OnStopped() {
  if (starved_ && !flooded_) return;
  const bool of_certificates = TakeErrorsOfCertificates() || Distrusts();
  if (notified_ && !flooded_) {
    state_ = TlsState::kEnded;
    return;
  }
  can_seal_ = false;
  state_ = of_certificates ? TlsState::kUnauthenticated : TlsState::kNotTls;
}

size_t TlsSession::Open(core::Bytes sealed, uint8_t* plain, std::vector<uint8_t>* wire) {
  const Call call(this, sealed, wire);
  const size_t room = sealed.size() + tls_limits::kRecordBytesMax;
  size_t opened = 0;
  while (state_ == TlsState::kOpen && !input_.empty()) {
    size_t count = 0;
    if (SSL_read_ex(ssl_, plain + opened, room - opened, &count) != 1) OnStopped();
    opened += count;
  }
  return opened;
}

bool TlsSession::Seal(core::Bytes plain, std::vector<uint8_t>* wire) {
  if (!can_seal_) return false;
  const Call call(this, {}, wire);
  // Request the peer's key update too, because `node:tls` never initiates one.
  if (records_of_key_ >= context_->RecordsPerKey()) {
    records_of_key_ = 0;
    can_seal_ = SSL_key_update(ssl_, SSL_KEY_UPDATE_REQUESTED) == 1;
  }
  size_t count = 0;
  if (can_seal_ && SSL_write_ex(ssl_, plain.data(), plain.size(), &count) == 1) return true;
  // Every write failure is fatal, even if OpenSSL is waiting for the rest of a post-handshake message.
  starved_ = false;
  notified_ = false;
  OnStopped();
  return false;
}

void TlsSession::SealEnd(std::vector<uint8_t>* wire) {
  if (!std::exchange(can_seal_, false)) return;
  const Call call(this, {}, wire);
  if (SSL_shutdown(ssl_) < 0) ERR_clear_error();
}

std::vector<uint8_t> TlsSession::PeerCertificate() const {
  const InsideOpenssl inside;
  const X509* certificate = SSL_get0_peer_certificate(ssl_);
  std::vector<uint8_t> der(static_cast<size_t>(std::max(0, i2d_X509(certificate, nullptr))));
  uint8_t* to = der.data();
  i2d_X509(certificate, &to);
  return der;
}

void TlsSession::KeepBuffers() {
  const InsideOpenssl inside;
  SSL_clear_mode(ssl_, SSL_MODE_RELEASE_BUFFERS);
  // From OpenSSL 3.2 on, each direction has a record layer with its own copy of the mode. Setting a mode updates
  // the one that reads. Only a new key replaces the one that writes, so make the next Seal update the keys.
  if (OpenSSL_version_num() < 0x30200000) return;
  SSL_set_mode(ssl_, 0);
  records_of_key_ = context_->RecordsPerKey();
}

}  // namespace skein::io
