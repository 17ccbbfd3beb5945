// Enables TCP keepalive, because an unwatched link has no heartbeats to detect a dead peer.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "../core/limits.h"

namespace skein::io {

// After kKeepAliveMs of idle time, sends ten probes one second apart, as `node:net` does.
inline void KeepAlive(int fd) {
  const auto set = [fd](int level, int name, int value) { setsockopt(fd, level, name, &value, sizeof(value)); };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
#if defined(TCP_KEEPIDLE)
  set(IPPROTO_TCP, TCP_KEEPIDLE, core::limits::kKeepAliveMs / 1000);
#else
  // The macOS name of TCP_KEEPIDLE.
  set(IPPROTO_TCP, TCP_KEEPALIVE, core::limits::kKeepAliveMs / 1000);
#endif
  set(IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set(IPPROTO_TCP, TCP_KEEPCNT, 10);
}

}  // namespace skein::io
