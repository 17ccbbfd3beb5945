// What moving a lane to a Unix socket needs of the kernel, and Node does not offer. Names, tickets and the
// decision are those of `src/transport/unix`.
#pragma once

#include <cstdint>
#include <optional>

#include "../core/hello.h"
#include "descriptor.h"

namespace skein::io {

// A connected Unix socket as a descriptor of its own, ready for a data lane; not open when `fd` is none, or
// no descriptor is left. The kernel grants as much of `send_bytes` as its settings allow.
Descriptor DuplicateUnixSocket(int fd, int send_bytes);

// The effective user of whoever listened or connected at the other end; empty where the kernel does not tell.
std::optional<uint32_t> UserAtOtherEnd(int fd);

// The two ends of a TCP connection, as the kernel of this end has them.
struct TcpEnds {
  core::Endpoint local;
  core::Endpoint remote;
};

// Empty for what is no TCP connection, or has ended.
std::optional<TcpEnds> TcpEndsOf(int fd);

}  // namespace skein::io
