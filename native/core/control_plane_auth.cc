// Mutual challenge-response authentication with shared secrets. A proof is an HMAC over a role label and both
// hellos, so it cannot be replayed or reflected.
#include <string_view>

#include "control_plane.h"
#include "limits.h"

namespace skein::core {
namespace {

using namespace std::string_view_literals;

// The labels include their NUL, so that none is a prefix of another.
constexpr std::string_view kAcceptorLabel = "skein acceptor\0"sv;
constexpr std::string_view kDiallerLabel = "skein dialler\0"sv;
constexpr std::string_view kRefusalLabel = "skein refusal\0"sv;

// Starts a transcript. The length prefix stops an attacker from shifting the end of the hello.
std::vector<uint8_t> TranscriptOf(Bytes hello_body) {
  std::vector<uint8_t> transcript(sizeof(uint32_t));
  Store(transcript.data(), static_cast<uint32_t>(hello_body.size()));
  transcript.insert(transcript.end(), hello_body.begin(), hello_body.end());
  return transcript;
}

bool Contains(Bytes proofs, const Proof& expected) {
  for (size_t at = 0; at < proofs.size(); at += limits::kProofBytes) {
    if (EqualInConstantTime(proofs.subspan(at, limits::kProofBytes), expected)) return true;
  }
  return false;
}

}  // namespace

void ControlPlane::AddNonce(Hello* hello) {
  hello->nonce.emplace();
  auth_->RandomBytes(hello->nonce->data(), hello->nonce->size());
}

Proof ControlPlane::ProofOf(std::string_view label, size_t secret, Bytes transcript) const {
  const Bytes parts[] = {{reinterpret_cast<const uint8_t*>(label.data()), label.size()}, transcript};
  Proof proof;
  auth_->Hmac(options_.secrets[secret], parts, proof.data());
  return proof;
}

void ControlPlane::BeginAdmission(Connection& connection, Bytes hello_body) {
  connection.admission = std::make_unique<Admission>();
  connection.admission->transcript = TranscriptOf(hello_body);
}

// Appends one proof per local secret, because the dialler may know any one of them.
void ControlPlane::AppendProofs(Connection& connection, Bytes hello_body, std::vector<uint8_t>* ack_body) {
  BeginAdmission(connection, hello_body);
  std::vector<uint8_t>& transcript = connection.admission->transcript;
  transcript.insert(transcript.end(), ack_body->begin(), ack_body->end());
  ack_body->push_back(static_cast<uint8_t>(options_.secrets.size()));
  for (size_t secret = 0; secret < options_.secrets.size(); ++secret) {
    const Proof proof = ProofOf(kAcceptorLabel, secret, transcript);
    ack_body->insert(ack_body->end(), proof.begin(), proof.end());
  }
}

// Verifies the acceptor's proofs, and selects the first shared secret for the proof in `ready`.
bool ControlPlane::AdmitAcceptor(Connection& connection, Bytes signed_ack, Bytes proofs) {
  Admission& admission = *connection.admission;
  admission.transcript.insert(admission.transcript.end(), signed_ack.begin(), signed_ack.end());
  for (size_t secret = 0; secret < options_.secrets.size(); ++secret) {
    if (!Contains(proofs, ProofOf(kAcceptorLabel, secret, admission.transcript))) continue;
    admission.secret = secret;
    return true;
  }
  return false;
}

bool ControlPlane::AdmitDialler(const Connection& connection, Bytes ready_body) const {
  if (ready_body.size() < limits::kProofBytes) return false;
  const Bytes proof = ready_body.first(limits::kProofBytes);
  for (size_t secret = 0; secret < options_.secrets.size(); ++secret) {
    const Proof expected = ProofOf(kDiallerLabel, secret, connection.admission->transcript);
    if (EqualInConstantTime(proof, expected)) return true;
  }
  return false;
}

void ControlPlane::WriteReady(Connection& connection) {
  if (connection.admission == nullptr) return WriteFrame(connection, EncodeHead(FrameKind::kReady, 0, 0, {}), {});
  const Admission& admission = *connection.admission;
  const Proof proof = ProofOf(kDiallerLabel, admission.secret, admission.transcript);
  WriteFrame(connection, EncodeHead(FrameKind::kReady, 0, 0, proof), proof);
}

std::vector<uint8_t> ControlPlane::RefusalProofs(Bytes hello_body, const RefusalBody& refusal) const {
  std::vector<uint8_t> transcript = TranscriptOf(hello_body);
  transcript.resize(transcript.size() + sizeof(refusal));
  Store(transcript.data() + transcript.size() - sizeof(refusal), refusal);
  std::vector<uint8_t> proofs = {static_cast<uint8_t>(options_.secrets.size())};
  for (size_t secret = 0; secret < options_.secrets.size(); ++secret) {
    const Proof proof = ProofOf(kRefusalLabel, secret, transcript);
    proofs.insert(proofs.end(), proof.begin(), proof.end());
  }
  return proofs;
}

// Whether the refusal of our hello is authenticated. Always true if no proofs are required.
bool ControlPlane::IsProven(const Connection& connection, Bytes refusal_body) const {
  if (!RequiresProofs()) return true;
  const std::optional<Bytes> proofs = DecodeProofs(refusal_body.subspan(sizeof(RefusalBody)));
  if (!proofs.has_value()) return false;
  std::vector<uint8_t> transcript = connection.admission->transcript;
  const Bytes refusal = refusal_body.first(sizeof(RefusalBody));
  transcript.insert(transcript.end(), refusal.begin(), refusal.end());
  for (size_t secret = 0; secret < options_.secrets.size(); ++secret) {
    if (Contains(*proofs, ProofOf(kRefusalLabel, secret, transcript))) return true;
  }
  return false;
}

// Rejects an acceptor that shares no secret, with a goodbye so that it can log the cause.
void ControlPlane::RejectAcceptor(Connection& connection, Hello&& hello, uint64_t now_us) {
  const SecretMismatch secrets = hello.nonce.has_value() ? SecretMismatch::kDiffer : SecretMismatch::kOnlyHere;
  const PeerIdentity stranger = IdentityOf(std::move(hello));
  SendGoodbye(connection, GoodbyeReason::kUnauthenticated);
  BadInput(connection, BadInputReason::kUnauthenticated, now_us, secrets, &stranger);
}

}  // namespace skein::core
