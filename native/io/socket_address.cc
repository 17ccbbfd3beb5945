// Reading and writing socket addresses.
#include "socket_address.h"

#include <netinet/in.h>
#include <uv.h>

#include <cstdlib>
#include <cstring>

#include "../core/control_plane.h"

namespace skein::io {

bool ParseLiteral(const core::Endpoint& endpoint, SocketAddress* address) {
  const char* host = endpoint.host.c_str();
  address->length = sizeof(sockaddr_in);
  if (uv_ip4_addr(host, endpoint.port, reinterpret_cast<sockaddr_in*>(&address->storage)) == 0) return true;
  address->length = sizeof(sockaddr_in6);
  auto* v6 = reinterpret_cast<sockaddr_in6*>(&address->storage);
  if (uv_ip6_addr(host, endpoint.port, v6) != 0) return false;
  // libuv ignores numeric IPv6 zones, so parse them here.
  if (const char* zone = std::strchr(host, '%'); zone != nullptr && v6->sin6_scope_id == 0) {
    char* end = nullptr;
    const auto number = static_cast<uint32_t>(std::strtoul(zone + 1, &end, 10));
    if (*end == '\0') v6->sin6_scope_id = number;
  }
  return true;
}

std::string FormatSockaddr(const sockaddr* address) {
  char host[INET6_ADDRSTRLEN] = "?";
  uv_ip_name(address, host, sizeof(host));
  const uint16_t port = address->sa_family == AF_INET6
                            ? ntohs(reinterpret_cast<const sockaddr_in6*>(address)->sin6_port)
                            : ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port);
  return core::FormatEndpoint({host, port});
}

SocketAddress WithPort(SocketAddress address, uint16_t port) {
  if (address.Family() == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(&address.storage)->sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in*>(&address.storage)->sin_port = htons(port);
  }
  return address;
}

std::optional<SocketAddress> RemoteAddressOf(int fd) {
  SocketAddress address;
  address.length = sizeof(address.storage);
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&address.storage), &address.length) != 0) return std::nullopt;
  const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&address.storage);
  if (address.Family() != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) return address;
  SocketAddress plain;
  ParseLiteral({"0.0.0.0", ntohs(v6->sin6_port)}, &plain);
  std::memcpy(&reinterpret_cast<sockaddr_in*>(&plain.storage)->sin_addr, v6->sin6_addr.s6_addr + 12, 4);
  return plain;
}

std::vector<SocketAddress> AddressesOf(const addrinfo* found, uint16_t port) {
  std::vector<SocketAddress> addresses;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    if (at->ai_addrlen > sizeof(sockaddr_storage)) continue;
    SocketAddress address;
    std::memcpy(&address.storage, at->ai_addr, at->ai_addrlen);
    address.length = at->ai_addrlen;
    addresses.push_back(WithPort(address, port));
  }
  return addresses;
}

}  // namespace skein::io
