// Connects by itself and polls for the outcome, because libuv lets go of a descriptor only by closing it. What libuv
// holds outlives the Connector; the pointers back are cleared first.
#include "connector.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "../core/limits.h"

namespace skein::io {

struct Connector::Lookup {
  uv_getaddrinfo_t request{};
  uint16_t port = 0;
  Connector* connector = nullptr;
};

struct Connector::Attempt {
  uv_poll_t poll{};
  Descriptor socket;
  Connector* connector = nullptr;
};

namespace {

core::GatedReason ConnectFailureOf(int error) {
  switch (error) {
    case ECONNREFUSED:
      return core::GatedReason::kRefused;
    case ETIMEDOUT:
      return core::GatedReason::kTimeout;
    default:
      return core::GatedReason::kUnreachable;
  }
}

// Not open: errno says why.
Descriptor OpenStreamSocket(int family) {
#if defined(__linux__)
  return Descriptor(socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
#else
  Descriptor opened(socket(family, SOCK_STREAM, 0));
  if (!opened.IsOpen()) return opened;
  fcntl(opened.Get(), F_SETFD, FD_CLOEXEC);
  fcntl(opened.Get(), F_SETFL, O_NONBLOCK);
#if defined(SO_NOSIGPIPE)
  const int on = 1;
  setsockopt(opened.Get(), SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof(on));
#endif
  return opened;
#endif
}

}  // namespace

Connector::Connector(uv_loop_t* loop, OnDone on_done) : loop_(loop), on_done_(std::move(on_done)) {}

Connector::~Connector() {
  if (lookup_ != nullptr) {
    lookup_->connector = nullptr;
    // A lookup that runs already ends by itself, and finds nobody.
    uv_cancel(reinterpret_cast<uv_req_t*>(&lookup_->request));
  }
  while (!attempts_.empty()) Drop(attempts_.back());
}

void Connector::Connect(const SocketAddress& to) { OnResolved({to}); }

void Connector::Connect(const core::Endpoint& to) {
  // Literals never reach the resolver's threads.
  if (SocketAddress literal; ParseLiteral(to, &literal)) return Connect(literal);
  lookup_ = new Lookup{.port = to.port, .connector = this};
  lookup_->request.data = lookup_;
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  const auto on_resolved = [](uv_getaddrinfo_t* request, int status, addrinfo* found) {
    const std::unique_ptr<Lookup> lookup(static_cast<Lookup*>(request->data));
    std::vector<SocketAddress> addresses = AddressesOf(status == 0 ? found : nullptr, lookup->port);
    uv_freeaddrinfo(found);
    Connector* self = lookup->connector;
    if (self == nullptr) return;
    self->lookup_ = nullptr;
    self->OnResolved(std::move(addresses));
  };
  if (uv_getaddrinfo(loop_, &lookup_->request, on_resolved, to.host.c_str(), nullptr, &hints) == 0) return;
  delete std::exchange(lookup_, nullptr);
  Finish({});
}

void Connector::OnResolved(std::vector<SocketAddress> addresses) {
  candidates_ = std::move(addresses);
  candidates_.resize(std::min<size_t>(candidates_.size(), core::limits::kResolvedAddressesMax));
  std::ranges::reverse(candidates_);
  TryNext();
}

void Connector::TryNext() {
  while (!candidates_.empty()) {
    const int error = Begin(candidates_.back());
    candidates_.pop_back();
    if (error == 0) return;
    failure_ = ConnectFailureOf(error);
  }
  Finish({});
}

int Connector::Begin(const SocketAddress& address) {
  auto attempt = std::make_unique<Attempt>();
  attempt->socket = OpenStreamSocket(address.Family());
  const int fd = attempt->socket.Get();
  if (fd < 0) return errno;
  // No signal interrupts it: this thread blocks them all.
  if (connect(fd, address.Get(), address.length) != 0 && errno != EINPROGRESS) return errno;
  if (const int status = uv_poll_init(loop_, &attempt->poll, fd); status != 0) return -status;
  attempt->connector = this;
  attempt->poll.data = attempt.get();
  // libuv's status is the same for every error; the socket knows which it was.
  uv_poll_start(&attempt->poll, UV_WRITABLE, [](uv_poll_t* poll, int, int) {
    auto* ended = static_cast<Attempt*>(poll->data);
    ended->connector->OnAttemptEnded(ended);
  });
  attempts_.push_back(attempt.release());
  return 0;
}

void Connector::OnAttemptEnded(Attempt* attempt) {
  int error = 0;
  socklen_t length = sizeof(error);
  if (getsockopt(attempt->socket.Get(), SOL_SOCKET, SO_ERROR, &error, &length) != 0) error = errno;
  if (error == 0) return Finish(Drop(attempt));
  Drop(attempt);
  failure_ = ConnectFailureOf(error);
  TryNext();
}

Descriptor Connector::Drop(Attempt* attempt) {
  std::erase(attempts_, attempt);
  // Out of the poll set with this call, so that the descriptor may be closed, or given to another handle.
  uv_close(reinterpret_cast<uv_handle_t*>(&attempt->poll),
           [](uv_handle_t* handle) { delete static_cast<Attempt*>(handle->data); });
  return std::move(attempt->socket);
}

void Connector::Finish(Descriptor connected) {
  // From the stack: the call may delete this object.
  std::exchange(on_done_, nullptr)(std::move(connected), core::GatedReason{failure_});
}

}  // namespace skein::io
