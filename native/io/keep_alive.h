// A link that nobody watches carries nothing. Only the kernel can find out that the host at its other end has vanished.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "../core/limits.h"

namespace skein::io {

// After kKeepAliveMs of silence the peer is asked each second, ten times, as on the sockets of `node:net`.
inline void KeepAlive(int fd) {
  const auto set = [fd](int level, int name, int value) { setsockopt(fd, level, name, &value, sizeof(value)); };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
#if defined(TCP_KEEPIDLE)
  set(IPPROTO_TCP, TCP_KEEPIDLE, core::limits::kKeepAliveMs / 1000);
#else
  // The name that macOS has for it.
  set(IPPROTO_TCP, TCP_KEEPALIVE, core::limits::kKeepAliveMs / 1000);
#endif
  set(IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set(IPPROTO_TCP, TCP_KEEPCNT, 10);
}

}  // namespace skein::io
