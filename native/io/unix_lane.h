// System calls that Node lacks for moving a lane to a Unix socket. The protocol is in `src/transport/unix`.
#pragma once

#include <cstdint>
#include <optional>

#include "../core/hello.h"
#include "descriptor.h"

namespace skein::io {

// Duplicates a connected Unix socket and requests a send buffer of `send_bytes`. The result is not open if
// `fd` is not a Unix socket or no descriptor is left.
Descriptor DuplicateUnixSocket(int fd, int send_bytes);

// Returns the peer's effective user id (SO_PEERCRED), or nullopt if it is unavailable.
std::optional<uint32_t> UserAtOtherEnd(int fd);

// The local and remote addresses of a TCP connection.
struct TcpEnds {
  core::Endpoint local;
  core::Endpoint remote;
};

// Returns nullopt unless `fd` is a connected TCP socket.
std::optional<TcpEnds> TcpEndsOf(int fd);

}  // namespace skein::io
