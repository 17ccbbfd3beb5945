// Helpers for events: reason names and peer identities.
#include "events.h"

#include <array>
#include <utility>

namespace skein::core {

const char* NameOf(BadInputReason reason) {
  static constexpr std::array<const char*, kBadInputReasons> kNames = {
      "frameTooLarge",      "frameTooShort",   "badCrc",         "badMagic",           "badHello",
      "unknownKind",        "unexpectedFrame", "truncatedFrame", "handshakeTimeout",   "clusterMismatch",
      "versionUnsupported", "quarantined",     "sameUid",        "tooManyConnections",
      "unauthenticated",
  };
  return kNames[static_cast<size_t>(reason)];
}

PeerIdentity IdentityOf(Hello&& hello) {
  return {hello.uid, std::move(hello.node_id), std::move(hello.advertised), std::move(hello.bind),
          hello.host_tag,
          hello.has_system_lanes,
          hello.version_max};
}

}  // namespace skein::core
