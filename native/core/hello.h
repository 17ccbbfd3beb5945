// The hello and hello ack, which identify the two ends of a connection. The layout is frozen. Later versions
// may only append data, which this version ignores.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "auth.h"
#include "frame.h"

namespace skein::core {

// Where a node is dialled: a name or an IP literal without brackets.
struct Endpoint {
  std::string host;
  uint16_t port = 0;

  friend bool operator==(const Endpoint&, const Endpoint&) = default;
  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};

struct Hello {
  uint16_t version_min = 0;
  uint16_t version_max = 0;
  Uid uid = 0;
  // Number of this dial: 1 + the highest that either side has used for the pair, as far as known.
  uint32_t dial = 0;
  Lane lane = Lane::kControl;
  std::string cluster;
  std::string node_id;
  Endpoint bind;
  Endpoint advertised;
  // The address that was dialled. The ack echoes it.
  Endpoint dialed;
  // The authentication challenge. Present only if the sender has secrets.
  std::optional<Nonce> nonce;
  // The sender's host and network namespace, if the lane may move to a Unix socket. Otherwise 0.
  uint64_t host_tag = 0;
  bool has_system_lanes = false;
};

// Body of a hello. The caller has checked its own strings against the limits.
std::vector<uint8_t> EncodeHelloBody(const Hello& hello);

// Whether a body starts with the magic number.
bool HasHelloMagic(Bytes body);

// Returns nullopt if the body is truncated, exceeds a limit, has invalid UTF-8 or an unknown lane, or lacks a
// uid, dial number or advertised address. `rest` receives the trailing bytes, such as an ack's proofs.
std::optional<Hello> DecodeHelloBody(Bytes body, Bytes* rest = nullptr);

// Returns the concatenated proofs that follow the count byte in `rest`, or nullopt if they are malformed.
std::optional<Bytes> DecodeProofs(Bytes rest);

// Strict UTF-8: no overlong forms, no surrogates, nothing above U+10FFFF.
bool IsUtf8(Bytes text);

}  // namespace skein::core
