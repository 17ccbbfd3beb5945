// Converts between host and port endpoints and the kernel's socket addresses.
#pragma once

#include <netdb.h>
#include <sys/socket.h>

#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "../core/hello.h"

namespace skein::io {

// An address of any family.
struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  const sockaddr* Get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  int Family() const { return storage.ss_family; }
  friend bool operator==(const SocketAddress& a, const SocketAddress& b) {
    return a.length == b.length && std::memcmp(&a.storage, &b.storage, a.length) == 0;
  }
};

// `host:port` of a socket address.
std::string FormatSockaddr(const sockaddr* address);

// Parses an IP literal, with a zone by name or number; false for a name.
bool ParseLiteral(const core::Endpoint& endpoint, SocketAddress* address);

// Returns an IPv4 or IPv6 address with another port.
SocketAddress WithPort(SocketAddress address, uint16_t port);

// Returns the remote address of a connected socket. An IPv4 peer of a dual-stack listener has its plain form.
std::optional<SocketAddress> RemoteAddressOf(int fd);

// Converts a getaddrinfo result, preserving its order and setting the port.
std::vector<SocketAddress> AddressesOf(const addrinfo* found, uint16_t port);

}  // namespace skein::io
