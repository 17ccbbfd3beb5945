// The listener of a NodeHost. It calls accept() directly, because libuv silently drops connections when the
// process is out of file descriptors.
#include <fcntl.h>
#include <sys/socket.h>

#include <cerrno>
#include <vector>

#include "../core/limits.h"
#include "keep_alive.h"
#include "node_host.h"

namespace skein::io {
namespace {

uint16_t PortOf(const sockaddr_storage& address) {
  return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<const sockaddr_in6&>(address).sin6_port
                                             : reinterpret_cast<const sockaddr_in&>(address).sin_port);
}

// Accepts one connection. On failure, errno is set.
Descriptor AcceptFrom(int listening, std::string* remote) {
  sockaddr_storage address{};
  socklen_t length = sizeof(address);
#if defined(__linux__)
  const int flags = SOCK_CLOEXEC | SOCK_NONBLOCK;
  Descriptor accepted(accept4(listening, reinterpret_cast<sockaddr*>(&address), &length, flags));
#else
  // libuv makes it non-blocking when it takes it over.
  Descriptor accepted(accept(listening, reinterpret_cast<sockaddr*>(&address), &length));
  if (accepted.IsOpen()) fcntl(accepted.Get(), F_SETFD, FD_CLOEXEC);
#endif
  if (accepted.IsOpen()) *remote = FormatSockaddr(reinterpret_cast<sockaddr*>(&address));
  return accepted;
}

bool IsExhausted(int error) {
  return IsOutOfDescriptors(error) || error == ENOBUFS || error == ENOMEM;
}

// Binds and listens, and stores the bound address in `bound`. Returns a libuv status.
int Listen(uv_loop_t* loop, const sockaddr_storage& address, Descriptor* listening, sockaddr_storage* bound) {
  // Bind through a temporary libuv handle, which sets the platform's options, then duplicate its socket.
  auto* tcp = new uv_tcp_t;
  uv_tcp_init(loop, tcp);
  int status = uv_tcp_bind(tcp, reinterpret_cast<const sockaddr*>(&address), 0);
  int length = sizeof(*bound);
  // libuv defers some bind errors to this call.
  if (status == 0) status = uv_tcp_getsockname(tcp, reinterpret_cast<sockaddr*>(bound), &length);
  uv_os_fd_t fd = -1;
  if (status == 0) status = uv_fileno(reinterpret_cast<uv_handle_t*>(tcp), &fd);
  if (status == 0 && listen(fd, core::limits::kListenBacklog) != 0) status = uv_translate_sys_error(errno);
  if (status == 0) {
    *listening = Descriptor(fcntl(fd, F_DUPFD_CLOEXEC, 0));
    if (!listening->IsOpen()) status = uv_translate_sys_error(errno);
  }
  uv_close(reinterpret_cast<uv_handle_t*>(tcp),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_tcp_t*>(handle); });
  return status;
}

// Listens on the first address that exists locally. It does not try the next after EADDRINUSE, because peers
// that dial the name would reach the other process.
int ListenOnFirst(uv_loop_t* loop, const std::vector<SocketAddress>& addresses, Descriptor* listening,
                  sockaddr_storage* bound) {
  int status = UV_EADDRNOTAVAIL;
  for (const SocketAddress& address : addresses) {
    status = Listen(loop, address.storage, listening, bound);
    if (status != UV_EADDRNOTAVAIL && status != UV_EAFNOSUPPORT) break;
  }
  return status;
}

// `::` is dual-stack, so fall back to IPv4 on a kernel without IPv6.
std::vector<SocketAddress> WithFallback(const SocketAddress& literal, uint16_t port) {
  const auto& v6 = reinterpret_cast<const sockaddr_in6&>(literal.storage);
  if (literal.Family() != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&v6.sin6_addr)) return {literal};
  SocketAddress v4;
  ParseLiteral({"0.0.0.0", port}, &v4);
  return {literal, v4};
}

int StatusOf(std::string_view lookup_failure) {
  if (lookup_failure == "ENOTFOUND") return UV_EAI_NONAME;
  if (lookup_failure == "EMFILE") return UV_EMFILE;
  return lookup_failure == "EAI_AGAIN" ? UV_EAI_AGAIN : UV_EAI_FAIL;
}

}  // namespace

// The handle outlives its host until libuv has closed it; `host` is cleared first.
struct NodeHost::Listener {
  uv_poll_t poll{};
  Descriptor socket;
  NodeHost* host = nullptr;
  // When accepting resumes after a pause, or 0 while it is active.
  uint64_t resume_us = 0;
  uint64_t reported_us = 0;  // when descriptor exhaustion was last reported
};

void NodeHost::Listen() {
  if (options_.dials_only) return StartPlane(options_.plane.bind);
  if (SocketAddress literal; ParseLiteral(options_.plane.bind, &literal)) {
    return ListenOn(WithFallback(literal, options_.plane.bind.port));
  }
  const auto on_resolved = [this](const LookupResult& result) {
    resolve_.reset();
    if (!result.failure.empty()) return StartFailed(StatusOf(result.failure), "resolve");
    std::vector<SocketAddress> addresses = result.addresses;
    for (SocketAddress& address : addresses) address = WithPort(address, options_.plane.bind.port);
    ListenOn(addresses);
    RunEarlyCommands(Begin());
  };
  // Safety: Node.js destroys libuv's thread pool at exit, while this thread still runs. `uv_getaddrinfo` would abort.
  resolve_ = NameLookup::Start(thread_->Loop(), options_.plane.bind.host, false, on_resolved);
  if (resolve_ == nullptr) StartFailed(UV_EAGAIN, "resolve");
}

void NodeHost::ListenOn(const std::vector<SocketAddress>& addresses) {
  auto listener = std::make_unique<Listener>();
  sockaddr_storage bound{};
  int status = ListenOnFirst(thread_->Loop(), addresses, &listener->socket, &bound);
  if (status == 0) status = uv_poll_init(thread_->Loop(), &listener->poll, listener->socket.Get());
  if (status != 0) return StartFailed(status, "bind");
  listener_ = listener.release();
  listener_->host = this;
  listener_->poll.data = listener_;
  thread_->EnsureReserve();
  ResumeAccepting();
  // Use the resolved IP, so that all nodes compare the same address.
  char host[INET6_ADDRSTRLEN] = "";
  const bool has_ip = uv_ip_name(reinterpret_cast<sockaddr*>(&bound), host, sizeof(host)) == 0;
  StartPlane({has_ip ? std::string(host) : options_.plane.bind.host, PortOf(bound)});
}

void NodeHost::StartPlane(const core::Endpoint& bind) {
  core::ControlPlaneOptions plane = options_.plane;
  plane.bind = bind;
  plane.advertised = options_.advertise.value_or(plane.bind);
  if (plane.advertised.port == 0) plane.advertised.port = bind.port;
  core::Event event{.type = core::EventType::kStarted};
  const core::Endpoint advertised = plane.advertised;
  event.address = &advertised;
  plane_ = std::make_unique<core::ControlPlane>(std::move(plane), this, &counters_, &auth_);
  Emit(event);
}

void NodeHost::StartFailed(int status, const char* what) {
  const std::string text = std::string(uv_err_name(status)) + " " + what + " " +
                           core::FormatEndpoint(options_.plane.bind) + ": " + uv_strerror(status);
  core::Event event{.type = core::EventType::kStartFailed};
  event.text = text;
  Emit(event);
}

void NodeHost::ResumeAccepting() {
  listener_->resume_us = 0;
  uv_poll_start(&listener_->poll, UV_READABLE, [](uv_poll_t* poll, int status, int) {
    NodeHost* self = static_cast<Listener*>(poll->data)->host;
    if (self == nullptr) return;
    const uint64_t now_us = self->Begin();
    self->AcceptAll(now_us);
    // libuv has stopped polling for an error.
    if (status < 0) self->PauseAccepting(now_us);
  });
}

// Pauses for one tick, because polling a connection that cannot be accepted would spin the loop.
void NodeHost::PauseAccepting(uint64_t now_us) {
  uv_poll_stop(&listener_->poll);
  listener_->resume_us = now_us + uint64_t{core::limits::kTickMs} * 1000;
}

uint64_t NodeHost::AcceptingAgainUs() const {
  return listener_ == nullptr || listener_->resume_us == 0 ? core::kNever : listener_->resume_us;
}

void NodeHost::ResumeAcceptingIfDue(uint64_t now_us) {
  if (listener_ == nullptr || listener_->resume_us == 0 || now_us < listener_->resume_us) return;
  ResumeAccepting();
}

void NodeHost::AcceptAll(uint64_t now_us) {
  // Bound the batch, so that other sockets are not starved.
  for (uint32_t count = 0; count < core::limits::kAcceptsPerTurnMax; ++count) {
    std::string remote;
    Descriptor accepted = AcceptFrom(listener_->socket.Get(), &remote);
    const int error = errno;
    if (accepted.IsOpen()) {
      KeepAlive(accepted.Get());
      Admit(std::move(accepted), remote, now_us);
    } else if (WouldBlock(error)) {
      return;
    } else if (IsExhausted(error)) {
      // accept() reports exhaustion even if the backlog is empty.
      const int closed = CloseNext(now_us);
      if (WouldBlock(closed)) return;
      if (closed != 0) return PauseAccepting(now_us);
    }
    // Any other error affects only that connection.
  }
}

void NodeHost::Admit(Descriptor accepted, const std::string& remote, uint64_t now_us) {
  // Accept even connections that will be rejected, because a full backlog would block all peers.
  auto socket = NewSocket(0, std::nullopt);
  if (socket->Open(std::move(accepted)) != 0) return;
  const core::ConnectionId id = plane_->OnAccepted(remote, now_us);
  // Too many handshakes: the socket closes with this scope.
  if (id == 0) return;
  socket->SetId(id);
  sockets_[id] = std::move(socket);
}

// Uses the spare descriptor to accept and close one connection, so that its dialler fails fast. Returns 0 or
// an errno.
int NodeHost::CloseNext(uint64_t now_us) {
  std::string remote = "?";
  int error = 0;
  thread_->WithReserve([&] {
    const Descriptor accepted = AcceptFrom(listener_->socket.Get(), &remote);
    error = accepted.IsOpen() ? 0 : errno;
  });
  if (WouldBlock(error)) return error;
  counters_.Add(core::Counter::kAcceptsFailed);
  // Emit at most one event per second. kAcceptsFailed counts every connection.
  constexpr uint64_t kReportEveryUs = 1'000'000;
  if (listener_->reported_us != 0 && now_us - listener_->reported_us < kReportEveryUs) return error;
  listener_->reported_us = now_us;
  core::Event event{.type = core::EventType::kBadInput};
  event.reason = static_cast<uint8_t>(core::BadInputReason::kTooManyConnections);
  event.text = remote;
  counters_.Add(core::BadInputReason::kTooManyConnections);
  Emit(event);
  return error;
}

void NodeHost::CloseListener() {
  resolve_.reset();
  if (listener_ == nullptr) return;
  listener_->host = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(&listener_->poll),
           [](uv_handle_t* handle) { delete static_cast<Listener*>(handle->data); });
  // Close the socket now, so that the port can be reused immediately.
  listener_->socket = Descriptor();
  listener_ = nullptr;
}

}  // namespace skein::io
