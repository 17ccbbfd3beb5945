// Socket options, credentials and addresses for moving a lane.
#include "unix_lane.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <uv.h>

namespace skein::io {
namespace {

// `ask` is getsockname or getpeername.
template <typename Ask>
std::optional<core::Endpoint> TcpEndBy(Ask ask, int fd) {
  sockaddr_storage address{};
  socklen_t length = sizeof(address);
  auto* named = reinterpret_cast<sockaddr*>(&address);
  char host[INET6_ADDRSTRLEN] = "";
  // uv_ip_name fails for families other than IPv4 and IPv6.
  if (ask(fd, named, &length) != 0 || uv_ip_name(named, host, sizeof(host)) != 0) return std::nullopt;
  const uint16_t port = address.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(named)->sin6_port
                                                      : reinterpret_cast<sockaddr_in*>(named)->sin_port;
  return core::Endpoint{host, ntohs(port)};
}

}  // namespace

Descriptor DuplicateUnixSocket(int fd, int send_bytes) {
  sockaddr_storage address{};
  socklen_t length = sizeof(address);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&address), &length) != 0) return {};
  if (address.ss_family != AF_UNIX) return {};
  // Enlarge the send buffer: unlike TCP, a Unix socket has no receive buffer and no autotuning.
  setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof(send_bytes));
  return Descriptor(fcntl(fd, F_DUPFD_CLOEXEC, 0));
}

std::optional<uint32_t> UserAtOtherEnd([[maybe_unused]] int fd) {
#if defined(__linux__)
  ucred credentials{};
  socklen_t length = sizeof(credentials);
  if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &length) == 0) return credentials.uid;
#endif
  return std::nullopt;
}

std::optional<TcpEnds> TcpEndsOf(int fd) {
  const std::optional<core::Endpoint> local = TcpEndBy(getsockname, fd);
  const std::optional<core::Endpoint> remote = TcpEndBy(getpeername, fd);
  if (!local.has_value() || !remote.has_value()) return std::nullopt;
  return TcpEnds{*local, *remote};
}

}  // namespace skein::io
